-- Stores the progress of a running, tracked job.
-- Arguments: token, JSON. Result: 1.
return respond(function()
  local seq = leased_seq(args[1])
  local job = seq and get_job(seq)
  if job and job.state == RUNNING and job.id ~= '' then set_extra(job, 'progress', args[2]) end
  return 1
end, true)
