-- Ends leases in order, and skips those that have ended.
-- Arguments: the number of settlements, their tokens, then for each its kind and values:
--   1 complete; 2 complete, result; 3 fail, code, text; 4 release, 1 if it has started; 5 expire;
--   6 retry, delay ms, attempt, failure count and first time ('' if none), code and text (0 if none).
-- Result: 1.
local VALUE_COUNTS = { 0, 1, 2, 1, 0, 6 }

local function complete(job, result)
  if result and job.id ~= '' then
    field_changes[result_field(job)] = result
    set_extra(job, 'has_result', true)
  end
  finish(job, COMPLETED)
end

local function fail(job, code, message)
  set_extra(job, 'error', { code, message })
  finish(job, FAILED)
end

local function retry(job, delay_ms, attempt, failure_count, first_failure_at, code, message)
  local failure = job.id ~= '' and code ~= 0 and { code, message } or nil
  if failure then
    local attempts = extra_of(job).failed_attempts or {}
    attempts[#attempts + 1] = { job.starts, job.started_at, now, failure }
    if #attempts > MAX_FAILED_ATTEMPTS then table.remove(attempts, 1) end
    set_extra(job, 'failed_attempts', attempts)
  end
  set_extra(job, 'error', failure)
  set_extra(job, 'attempt', attempt)
  set_extra(job, 'failures', failure_count ~= '' and { failure_count, first_failure_at } or nil)
  set_extra(job, 'crashes', nil)
  set_state(job, RETRYING)
  job.since = min(now + delay_ms, NEVER - 1)
  set_timer(job, job.since)
  if job.key ~= '' then open_key(job.key) end
end

local function release(job, has_started) give_back(job, has_started == 1) end

local APPLY = { complete, complete, fail, release, count_crash, retry }

return respond(function()
  local count = args[1]
  local tokens, at = { unpack(args, 2, count + 1) }, count + 2
  prefetch_leases(tokens)
  for index = 1, count do
    local kind, job = args[at], end_lease(tokens[index])
    if job then APPLY[kind](job, unpack(args, at + 1, at + VALUE_COUNTS[kind])) end
    at = at + 1 + VALUE_COUNTS[kind]
  end
  -- A repeated call writes too, so that WAITAOF also waits for the earlier one.
  stored_state = nil
  return 1
end, true)
