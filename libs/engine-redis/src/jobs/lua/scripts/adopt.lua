-- Gives an id to a running job that has none.
-- Arguments: token, id. Result: 1 if the job has the id now, else 0.
return respond(function()
  local job, id = get_lease(args[1]), args[2]
  if not job or job.state ~= RUNNING then return 0 end
  if job.id ~= '' then return job.id == id and 1 or 0 end
  local holder = job_with_id(id)
  if holder and holder.state < COMPLETED then return 0 end
  if holder then drop(holder) end
  set_id(job, id)
  return 1
end, true)
