-- Schedules and seals. They have their own lane, and their own timers, so that no statistic shows them.
-- `ext`: internal_jobs, internal_leases. `index`: s time order seq, like t. Their blocks have the state 0.

local ready_internal

function internal_jobs.count(job, sign)
  local slot = floor(job.seq / BLOCK) * 8
  block_changes[slot], changed_jobs[job.seq] = (block_changes[slot] or 0) + sign, true
  ext.internal_jobs = ext.internal_jobs + sign
end

function internal_jobs.insert(job)
  features.use()
  state.is_touched = true
  if extra_of(job).set then job_sets.seal(job) else insert(job) end
end

function internal_jobs.pick(wanted)
  if ext.internal_jobs == 0 then return nil end
  ready_internal = ready_internal or open_cursor('r' .. INTERNAL_LANE, 16)
  return peek(ready_internal, wanted) and take_first(ready_internal, 1, 0)
end

-- Takes a job whose lease has ended.
function internal_jobs.delay(job, due_at)
  reset_attempts(job)
  job_output.set_checkpoint(job, nil)
  set_state(job, DELAYED)
  job.since, job.extra.due_at = min(due_at, NEVER - 1), due_at
  set_timer(job, job.since)
end
