-- Appends to the output of a leased job.
-- Arguments: token, the number of items that the lease has stored before, then the items. Result: an `OutputAdmission`.
return respond(function()
  local seq = leased_seq(args[1])
  local job = seq and get_job(seq)
  if not job or job.state >= COMPLETED then return 'lost' end
  if job.id == '' then return 'untracked' end
  -- A repeated call writes too, so that WAITAOF also waits for the earlier one.
  stored_state = nil
  return job_output.append(job, args[2], { unpack(args, 3) }) and 'stored' or 'full'
end, true)
