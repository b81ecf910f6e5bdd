-- The ends of leases. The lease of a finished job is revoked.
local features = require('lib.features')
local lease_pages = require('lib.lease_pages')
local ordering = require('lib.ordering')
local pending = require('lib.pending')
local records = require('lib.records')
local spans = require('lib.spans')
local states = require('lib.states')
local storage = require('lib.storage')
local transitions = require('lib.transitions')

local now = storage.now
local state = require('lib.partition').state

-- Makes a leased job running if its worker has marked it as waiting.
local function count_start(job)
  if job.state ~= states.WAITING then return end
  job.starts, job.started_at = job.starts + 1, now
  records.set_state(job, states.RUNNING)
  if job.extra then
    job.extra.progress, job.extra.error = nil, nil
  end
end

local function undo_start(job)
  job.starts = job.starts - 1
  if job.starts == 0 then job.started_at = 0 end
end

-- Ends a lease. Returns its job unless that has finished: the caller must then change its state. With a `count`, it may end
-- up to that many consecutive leases, and return their span.
local function end_lease(token, count)
  local seq = lease_pages.leased_seq(token)
  if not seq then return nil end
  local job = spans.get_job(seq, count)
  lease_pages.put_leases(token, records.size_of(job))
  if state.extension then features.hooks.count_leases(job, -records.size_of(job)) end
  if job.key ~= '' then
    local list = ordering.key_list(job.key)
    list.leases = list.leases - 1
    if list.leases == 0 then list.claim = nil end
  end
  job.token, job.ended_token, pending.jobs[seq] = 0, token, true
  if job.state == states.WAITING then job.reported_state = states.WAITING end
  count_start(job)
  if job.state == states.RUNNING then return job end
  if job.key ~= '' then ordering.open_key(job.key) end
  if records.extra_of(job).replacement_seq then features.replacements.release(job) end
  transitions.delete_if_unused(job)
end

-- Whether a purge has passed a tracked job during the lease that it has, or that has ended in this script.
local function is_purged(job)
  local purged_token = state.purged_token or 0
  if state.extension then
    purged_token = job.lane == records.INTERNAL_LANE and 0 or math.max(purged_token, features.tenants.purged_token(job))
  end
  return job.id ~= '' and (job.token > 0 and job.token or job.ended_token) <= purged_token
end

-- Cancels a job that a purge skipped because it was leased, but that turned out not to have started. A successor, which
-- waits to take over the job's id, must still run: the purge either spared it or came before it.
local function cancel_purged(job)
  job.keeps_successor = true
  transitions.finish(job, states.CANCELLED)
end

-- Makes a job whose lease has ended available again. It keeps its turn, unless a delay postpones it.
local function give_back(job, has_started, delay_ms)
  if not has_started then
    undo_start(job)
    if records.extra_of(job).tenant then features.tenants.refund_pick(job) end
    if is_purged(job) then return cancel_purged(job) end
    if job.starts == 0 and not records.extra_of(job).is_restarted then records.set_extra(job, 'progress', nil) end
  end
  records.set_state(job, states.WAITING)
  if delay_ms and delay_ms > 0 then
    features.extension.note_wait()
    job.turn = 0
    records.set_extra(job, 'postponed_until', math.min(now + delay_ms, storage.NEVER - 1))
    transitions.set_timer(job, job.extra.postponed_until)
  elseif job.key == '' then
    ordering.make_ready(job)
  end
  if job.key ~= '' then ordering.open_key(job.key) end
end

local function count_crash(job)
  records.set_extra(job, 'crashes', (records.extra_of(job).crashes or 0) + 1)
  give_back(job, true)
end

return {
  count_start = count_start,
  undo_start = undo_start,
  end_lease = end_lease,
  is_purged = is_purged,
  cancel_purged = cancel_purged,
  give_back = give_back,
  count_crash = count_crash,
}
