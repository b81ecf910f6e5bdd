-- Changes a tracked job.
-- Arguments: id; `cancel`, `runNow` or `retry`. Result: 1, or 0 if the change does not apply to its state.
local function enqueue_now(job)
  set_state(job, WAITING)
  set_extra(job, 'enqueued_at', now)
  set_extra(job, 'due_at', nil)
  job.since = now
  enqueue(job)
end

local function run_now(job)
  member_changes[timer_member(job, job.since)] = false
  enqueue_now(job)
end

local function restart(job)
  member_changes[finished_member(job)] = false
  if IS_FULL then features.restarting(job) end
  reset_attempts(job)
  job.extra.is_restarted, job.extra.is_awaited = true, nil
  enqueue_now(job)
end

return respond(function()
  local job, change = job_with_id(args[1]), args[2]
  if not job then return 0 end
  if change == 'cancel' and job.state < COMPLETED then finish(job, CANCELLED)
  elseif change == 'runNow' and job.state == DELAYED and not extra_of(job).is_parked then run_now(job)
  elseif change == 'retry' and job.state == FAILED then restart(job)
  else return 0 end
  state.is_touched = true
  return 1
end)
