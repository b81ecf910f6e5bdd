-- Gives an id to a running job that has none.
-- Arguments: token, id. Result: 1 if the job has the id now, else 0.
return respond(function()
  local seq, id = leased_seq(args[1]), args[2]
  local job = seq and get_job(seq)
  if not job or job.state ~= RUNNING then return 0 end
  if job.id ~= '' then return job.id == id and 1 or 0 end
  local holder = job_with_id(id)
  if holder and holder.state < COMPLETED then return 0 end
  if holder then drop(holder) end
  job.id, changed_jobs[seq] = id, true
  index_id(id, seq)
  if IS_FULL then watching.record(job, RUNNING) end
  return 1
end, true)
