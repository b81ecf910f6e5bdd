-- Stores the checkpoint of a leased job.
-- Arguments: token, JSON. Result: 1, or 0 if the lease has ended or is revoked.
return respond(function()
  local seq = leased_seq(args[1])
  local job = seq and get_job(seq)
  if not job or job.state >= COMPLETED then return 0 end
  job_output.set_checkpoint(job, args[2])
  return 1
end, true)
