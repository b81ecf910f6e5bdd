-- The transitions of a job that need no lease. Some also take a span. They follow `JobMachine` in libs/job-store.
local events = require('lib.events')
local features = require('lib.features')
local ordering = require('lib.ordering')
local partition = require('lib.partition')
local pending = require('lib.pending')
local records = require('lib.records')
local spans = require('lib.spans')
local states = require('lib.states')
local storage = require('lib.storage')

local now = storage.now
local state = partition.state

-- How long a job that somebody waits for stays readable after it has finished, whatever the retention.
local AWAITED_MS = 5000

-- By seq, why a record did not become a job: 't' if its id was taken, or 'f' if the queue was full.
local discards = {}

local function timer_member(job, time)
  if job.lane == records.INTERNAL_LANE then return struct.pack('>c1ddd', 's', time, job.order, job.seq) end
  return struct.pack('>c1ddd', 't', time, job.order, job.seq)
end

local function set_timer(job, time)
  pending.members[timer_member(job, time)] = true
  events.wake_at(time)
end

local function reset_attempts(job)
  local extra = job.extra or {}
  if extra.expired then require('lib.expired_leases').clear(job) end
  extra.min_lease_ms = nil
  extra.attempt, extra.failures, extra.crashes, extra.is_restarted = nil, nil, nil, nil
  extra.progress, extra.error, extra.stack, extra.failed_attempts, extra.letter = nil, nil, nil, nil, nil
  job.starts, job.started_at, job.extra = 0, 0, extra
end

-- Puts a job at the end of its key.
local function enqueue(job)
  job.order, job.turn = partition.next_turns(records.size_of(job)), 0
  if job.key ~= '' then ordering.join_key(job) end
  ordering.offer(job)
end

local function clear_error(job)
  if not job.extra then return end
  records.set_extra(job, 'error', nil)
  records.set_extra(job, 'stack', nil)
end

-- Makes a retrying job available. The caller removes its timer.
local function end_backoff(job)
  records.set_state(job, states.WAITING)
  clear_error(job)
  job.turn = 0
  ordering.offer(job)
end

-- The record stays in the log for `history` until the sweep reaches it.
local function free_record(job)
  local last = job.seq + records.size_of(job) - 1
  if last > state.freed then state.freed = last end
  if job.seq > state.swept then return end
  local time = '-' .. storage.text(job.written_at)
  for seq = job.seq, math.min(last, state.swept) do
    pending.freed_entries[#pending.freed_entries + 1] = storage.text(seq) .. time
  end
end

local function discard(job, reason)
  discards[job.seq], state.is_touched = reason, true
  free_record(job)
end

local function delete_if_unused(job)
  local extra = records.extra_of(job)
  if not extra.is_dropped or extra.is_awaited or job.token > 0 then return end
  if extra.has_large_result then pending.fields[records.result_field(job)] = false end
  if extra.output or extra.checkpoint_bytes then features.output.remove(job) end
  if extra.held_from then features.watching.release(job) end
  if extra.keeps_outcome then features.outcomes.release(job) end
  records.jobs[job.seq], pending.jobs[job.seq] = false, true
end

-- Removes a finished job from all counts, lists and lookups.
local function drop(job)
  if records.needs_record(job) then free_record(job) end
  records.count_job(job, -1)
  local extra = records.extra_of(job)
  if extra.copies_outcome then features.outcome_copies.keep(job) end
  if job.id ~= '' then
    local ids, fields, members = extra.ids or { job.id }, pending.fields, pending.members
    for at = 1, #ids do
      fields['i' .. ids[at]], members['n' .. ids[at]] = false, false
    end
    pending.members[spans.finished_member(job)] = false
    if job.state == states.FAILED and (state.extension or state.dormant) then features.failed_retention.unlist(job) end
  end
  if job.token == 0 and not extra.is_awaited and not extra.has_large_result then
    if extra.output or extra.checkpoint_bytes then features.output.remove(job) end
    records.jobs[job.seq] = false
    return
  end
  records.set_extra(job, 'is_dropped', true)
  if job.extra.keeps_outcome then features.outcomes.keep(job) end
  if job.extra.is_awaited and job.extra.held_until and features.watching.is_held(job) then
    return features.watching.keep(job)
  end
  if job.extra.is_awaited and job.since + AWAITED_MS > now then
    set_timer(job, job.since + AWAITED_MS)
  else
    job.extra.is_awaited = nil
  end
  delete_if_unused(job)
end

local function revoke(token)
  local worker = require('lib.lease_pages').worker_of(token)
  local tokens = pending.revoked_tokens[worker] or {}
  pending.revoked_tokens[worker], tokens[#tokens + 1] = tokens, token
end

local function set_result(job, result)
  local is_large = #result > spans.MAX_INLINE_BYTES
  if is_large then pending.fields[records.result_field(job)] = result end
  records.set_extra(job, is_large and 'has_large_result' or 'result', is_large or result)
end

-- Keeps a finished job until the retention drops it.
local function retain(job)
  job.turn = partition.next_turns(records.size_of(job))
  if job.state == states.FAILED and (state.dormant or state.extension and state.extension.failed) then
    return features.failed_retention.retain_failed(job)
  end
  pending.members[spans.finished_member(job)], state.forget_at =
    true, math.min(state.forget_at, job.since + state.keep_ms)
end

-- Ends an unfinished job. If it still has a lease, that lease is revoked.
local function finish(job, final_state)
  local before, postponed_until = job.state, records.extra_of(job).postponed_until
  if before == states.DELAYED or before == states.RETRYING then
    pending.members[timer_member(job, job.since)] = false
  elseif postponed_until then
    pending.members[timer_member(job, postponed_until)], job.extra.postponed_until = false, nil
  elseif job.token > 0 then
    revoke(job.token)
  elseif before == states.WAITING and job.turn > 0 then
    ordering.make_unready(job)
  end
  if job.extra and job.extra.expired then require('lib.expired_leases').clear(job) end
  records.set_state(job, final_state)
  job.since, state.is_touched = now, true
  ordering.free_keys(job)
  if job.key ~= '' and before ~= states.DELAYED then
    local was_first = job.previous == 0
    ordering.leave_key(job)
    if was_first or before == states.RUNNING then ordering.open_key(job.key) end
  end
  if final_state ~= states.FAILED then
    clear_error(job)
    if state.extension and state.extension.keeps_payloads then
      records.set_extra(job, 'keeps_record', true)
    else
      free_record(job)
    end
  end
  if records.extra_of(job).is_awaited then
    pending.job_events[#pending.job_events + 1], pending.job_events[#pending.job_events + 2] = job.id, job.seq
  end
  if job.id == '' then
    drop(job)
  else
    retain(job)
  end
  if state.extension then features.hooks.finished(job) end
end

local function index_id(id, seq)
  pending.fields['i' .. id], pending.members['n' .. id] = struct.pack('>d', seq), true
end

-- Adds a job or span whose ids are indexed.
local function insert(job)
  records.jobs[job.seq] = job
  if state.extension or records.extra_of(job).tenant then features.hooks.arriving(job) end
  records.count_job(job, 1)
  if job.state == states.WAITING then return enqueue(job) end
  job.order = partition.next_turns(1)
  set_timer(job, job.since)
end

-- Frees an id for a new job, which inherits the waiters of an unfinished holder.
local function supersede(holder, job)
  state.is_touched = true
  if holder.state < states.COMPLETED then
    records.set_extra(job, 'is_awaited', records.extra_of(holder).is_awaited)
    if records.extra_of(holder).held_until then features.watching.inherit(job, holder) end
    records.set_extra(holder, 'is_awaited', nil)
    if holder.state == states.RUNNING or records.extra_of(holder).replaced_seq then
      features.replacements.link(job, holder)
    end
    holder.replaced_by = job
    finish(holder, states.CANCELLED)
  end
  if holder.replaced_by and holder.lane == records.INTERNAL_LANE then return end
  drop(holder)
end

return {
  AWAITED_MS = AWAITED_MS,
  discards = discards,
  timer_member = timer_member,
  set_timer = set_timer,
  reset_attempts = reset_attempts,
  enqueue = enqueue,
  end_backoff = end_backoff,
  free_record = free_record,
  discard = discard,
  delete_if_unused = delete_if_unused,
  drop = drop,
  set_result = set_result,
  retain = retain,
  finish = finish,
  index_id = index_id,
  insert = insert,
  supersede = supersede,
}
