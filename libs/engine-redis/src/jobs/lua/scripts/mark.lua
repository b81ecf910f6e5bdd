-- Sets the state of a leased job. It keeps its lease.
-- Arguments: token; `waiting` or `running`. Result: 1, or 0 if the lease has ended or is revoked.
return respond(function()
  local seq = leased_seq(args[1])
  local job = seq and get_job(seq)
  if not job or job.state >= COMPLETED then return 0 end
  if args[2] == 'running' then
    count_start(job)
  elseif job.state == RUNNING then
    undo_start(job)
    if is_purged(job) then
      finish(job, CANCELLED)
      return 0
    end
    set_state(job, WAITING)
  end
  return 1
end, true)
