-- Changes tracked jobs.
-- Arguments: for each job its id; `cancel`, `runNow`, `retry` or `remove`; a seq at which it must have failed, or 0.
-- Result: for each job 1, or 0 if the change does not apply.
local features = require('lib.features')
local pending = require('lib.pending')
local records = require('lib.records')
local shared_calls = require('lib.shared_calls')
local spans = require('lib.spans')
local states = require('lib.states')
local transitions = require('lib.transitions')

local now = require('lib.storage').now
local state = require('lib.partition').state

local function enqueue_now(job)
  records.set_state(job, states.WAITING)
  records.set_extra(job, 'enqueued_at', now)
  records.set_extra(job, 'due_at', nil)
  job.since = now
  transitions.enqueue(job)
end

local function run_now(job)
  pending.members[transitions.timer_member(job, job.since)] = false
  enqueue_now(job)
end

local function restart(job)
  pending.members[spans.finished_member(job)] = false
  features.hooks.restarting(job)
  transitions.reset_attempts(job)
  job.extra.is_restarted, job.extra.is_awaited = true, nil
  enqueue_now(job)
end

return shared_calls.respond(3, function(id, change, failed_seq)
  local job = spans.job_with_id(id)
  if not job or failed_seq > 0 and (job.seq ~= failed_seq or job.state ~= states.FAILED) then return 0 end
  if change == 'cancel' and job.state < states.COMPLETED then
    transitions.finish(job, states.CANCELLED)
  elseif change == 'runNow' and job.state == states.DELAYED and not records.extra_of(job).is_parked then
    run_now(job)
  elseif change == 'runNow' and job.state == states.RETRYING then
    pending.members[transitions.timer_member(job, job.since)] = false
    job.since = now
    transitions.end_backoff(job)
  elseif change == 'remove' and job.state >= states.COMPLETED then
    transitions.drop(job)
  elseif change == 'retry' and job.state == states.FAILED then
    restart(job)
  else
    return 0
  end
  state.is_touched = true
  return 1
end)
