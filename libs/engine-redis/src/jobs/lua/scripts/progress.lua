-- Stores the progress of a running, tracked job.
-- Arguments: token, JSON. Result: 1.
return respond(function()
  local seq = leased_seq(args[1])
  local job = seq and get_job(seq)
  if not job or job.state ~= RUNNING or job.id == '' then return 1 end
  set_extra(job, 'progress', args[2])
  if IS_FULL then watching.progressed(job, args[2]) end
  return 1
end, true)
