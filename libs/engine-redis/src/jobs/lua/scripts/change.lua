-- Changes a tracked job.
-- Arguments: id; `cancel`, `runNow`, `retry` or `remove`; optionally a seq, at which the job must be and have failed.
-- Result: 1, or 0 if the change does not apply.
local features = require('lib.features')
local pending = require('lib.pending')
local records = require('lib.records')
local request = require('lib.request')
local spans = require('lib.spans')
local states = require('lib.states')
local transitions = require('lib.transitions')

local args = request.args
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

return request.respond(function()
  local job, change, failed_seq = spans.job_with_id(args[1]), args[2], args[3]
  if not job or failed_seq and (job.seq ~= failed_seq or job.state ~= states.FAILED) then return 0 end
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
