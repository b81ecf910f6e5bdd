-- Ends leases in order. It revives an expired one first, and skips those that have ended.
-- A list of settlements has for each its token, its kind and its values:
--   1 complete; 2 complete, result; 3 fail, error, the seq and time of its dead letter (0 if unknown);
--   4 release, 1 if it has started, delay ms; 5 expire;
--   6 retry, delay ms, attempt, failure count and first time ('' if none), error; 7 repeat, due time;
--   8 retry of a job whose handler has not run, with the values of 6.
-- An error is its code, text, stack trace and attempt limit, each 0 if there is none.
local constants = require('constants')
local features = require('lib.features')
local lease_pages = require('lib.lease_pages')
local leases = require('lib.leases')
local ordering = require('lib.ordering')
local partition = require('lib.partition')
local records = require('lib.records')
local spans = require('lib.spans')
local states = require('lib.states')
local storage = require('lib.storage')
local transitions = require('lib.transitions')

local now = storage.now

local COMPLETE, COMPLETE_WITH_RESULT, FAIL, RELEASE, EXPIRE, RETRY, RETRY_UNSTARTED = 1, 2, 3, 4, 5, 6, 8
local VALUE_COUNTS = { 0, 1, 6, 2, 0, 8, 1, 8 }

local function complete(job, result)
  if result and job.id ~= '' then transitions.set_result(job, result) end
  transitions.finish(job, states.COMPLETED)
end

local function set_details(job, stack, max_attempts)
  records.set_extra(job, 'stack', stack ~= 0 and { job.started_at, stack } or nil)
  if max_attempts > 0 then records.set_extra(job, 'max_attempts', max_attempts) end
end

local function fail(job, code, message, stack, max_attempts, letter_seq, letter_at)
  if code == 'EXPIRED' then leases.undo_start(job) end
  set_details(job, stack, max_attempts)
  records.set_extra(job, 'error', { code, message })
  records.set_extra(job, 'letter', letter_seq > 0 and { now, letter_seq - 1, letter_at } or nil)
  transitions.finish(job, states.FAILED)
end

local function retry(job, delay_ms, attempt, failure_count, first_failure_at, code, message, stack, max_attempts)
  local failure = job.id ~= '' and code ~= 0 and { code, message } or nil
  if failure then
    set_details(job, stack, max_attempts)
    local attempts = records.extra_of(job).failed_attempts or {}
    attempts[#attempts + 1] = { job.starts, job.started_at, now, failure }
    if #attempts > constants.MAX_FAILED_ATTEMPTS then table.remove(attempts, 1) end
    records.set_extra(job, 'failed_attempts', attempts)
  end
  if records.extra_of(job).tenant then features.tenants.mark_slowdown(job, delay_ms, failure_count) end
  records.set_extra(job, 'error', failure)
  records.set_extra(job, 'attempt', attempt)
  records.set_extra(job, 'failures', failure_count ~= '' and { failure_count, first_failure_at } or nil)
  records.set_extra(job, 'crashes', nil)
  records.set_state(job, states.RETRYING)
  job.since = math.min(now + delay_ms, storage.NEVER - 1)
  transitions.set_timer(job, job.since)
  if job.key ~= '' then ordering.open_key(job.key) end
end

local function run_again(job, due_at)
  if job.lane == records.INTERNAL_LANE then return features.internal_jobs.delay(job, due_at) end
  transitions.finish(job, states.COMPLETED)
end

local function apply(job, kind, first, ...)
  if kind == COMPLETE or kind == COMPLETE_WITH_RESULT then return complete(job, first) end
  if kind == FAIL then return fail(job, first, ...) end
  if kind == RELEASE then return leases.give_back(job, first == 1, ...) end
  if kind == EXPIRE then return leases.count_crash(job) end
  if kind == RETRY_UNSTARTED and records.extra_of(job).tenant then features.tenants.refund_pick(job) end
  if kind == RETRY or kind == RETRY_UNSTARTED then return retry(job, first, ...) end
  run_again(job, first)
end

-- Completes the jobs of a span together if at least two settlements from `at` on allow that. Returns where the next
-- settlement starts, or nil.
local function complete_span(args, at)
  local token, seq = args[at], lease_pages.leased_seq(args[at])
  local span = seq and spans.find_stored(seq)
  local limit = span and span.seq + records.size_of(span) - seq or 0
  if limit < 2 then return nil end
  local count, results, has_results, max_bytes = 0, {}, false, spans.MAX_INLINE_BYTES
  while count < limit and args[at] == token + count do
    local kind = args[at + 1]
    local result = kind == COMPLETE_WITH_RESULT and args[at + 2]
    if kind ~= COMPLETE and (not result or #result > max_bytes) then break end
    count, at, has_results = count + 1, at + 2 + VALUE_COUNTS[kind], has_results or result
    results[count] = result
  end
  if count < 2 then return nil end
  span = leases.end_lease(token, count)
  span.extra.results = has_results and span.id ~= '' and results or nil
  transitions.finish(span, states.COMPLETED)
  return at
end

local function settle_one(args, at)
  local token, kind = args[at], args[at + 1]
  local job = leases.end_lease(token)
  if not job and kind ~= EXPIRE then
    require('lib.late_leases').admit_settlement(token, kind ~= RELEASE or args[at + 2] == 1)
    job = leases.end_lease(token)
  end
  local following = at + 2 + VALUE_COUNTS[kind]
  if job then apply(job, kind, unpack(args, at + 2, following - 1)) end
  return following
end

local function settle(args)
  local at = 1
  while at <= #args do
    at = complete_span(args, at) or settle_one(args, at)
  end
  partition.force_write()
end

return { settle = settle }
