-- Announces the changes of watched jobs, and records those of all tracked jobs while somebody follows the queue.
-- `extra`: is_watched, until the job's next change; held_until, before which a dropped job stays readable for watchers;
-- held_from, the seq of the first held job that it has replaced.
-- `records`: W id, the seq of a dropped job with held_from. Watchers of the jobs that it replaced find it there.
-- `ext`: updates_until, update_epoch (it changes when the recording starts), update_count (in this epoch).
-- The list `jobs:updates` has the latest updates, and its pub/sub channel announces new ones.
local extension = require('features.extension')
local pending = require('lib.pending')
local records = require('lib.records')
local states = require('lib.states')
local storage = require('lib.storage')
local transitions = require('lib.transitions')
local limits = require('limits')

local ext = extension.counters
local now = storage.now

local watching = {}

local updates_key, new_updates = string.sub(storage.state_key, 1, -6) .. 'updates', {}

function watching.notify(job)
  if not records.extra_of(job).is_watched then return end
  records.set_extra(job, 'is_watched', nil)
  pending.job_events[#pending.job_events + 1], pending.job_events[#pending.job_events + 2] = job.id, 0
end

-- It writes only once a third of the time has passed, so most reports change nothing.
function watching.hold(job)
  local extra = records.extra_of(job)
  if extra.is_awaited and (extra.held_until or 0) >= now + limits.WATCH_HOLD_MS * 2 / 3 then return end
  extension.use()
  records.set_extra(job, 'held_until', now + limits.WATCH_HOLD_MS)
  job.extra.is_awaited = true
end

function watching.is_held(job) return (records.extra_of(job).held_until or 0) > now end

function watching.inherit(job, holder)
  if not watching.is_held(holder) then return end
  records.set_extra(job, 'held_until', holder.extra.held_until)
  job.extra.held_from = holder.extra.held_from or holder.seq
end

function watching.keep(job)
  if job.extra.held_from then pending.fields['W' .. job.id] = struct.pack('>d', job.seq) end
  transitions.set_timer(job, math.max(job.extra.held_until, job.since + transitions.AWAITED_MS))
end

function watching.kept_seq(id)
  local seq = storage.get_field('W' .. id)
  return seq and struct.unpack('>d', seq) or 0
end

function watching.release(job)
  if records.extra_of(job).held_from and watching.kept_seq(job.id) == job.seq then
    pending.fields['W' .. job.id] = false
  end
end

function watching.record(job, job_state, progress)
  if (ext.updates_until or 0) <= now or job.id == '' or job.replaced_by or job.lane == records.INTERNAL_LANE then
    return
  end
  for _, id in ipairs(records.extra_of(job).ids or { job.id }) do
    new_updates[#new_updates + 1] =
      cmsgpack.pack({ id, records.kind_of(job), job_state - 1, job.starts, progress or 0 })
  end
end

-- A marked job passes through `running` when its lease ends. Its `reported_state` hides that.
function watching.changing(job, job_state)
  watching.notify(job)
  local reported_state = job.reported_state
  if reported_state and job_state == states.RUNNING then return end
  job.reported_state = nil
  if job_state ~= reported_state then watching.record(job, job_state) end
end

function watching.progressed(job, progress)
  watching.notify(job)
  watching.record(job, job.state, progress)
end

local function write_updates()
  if #new_updates == 0 then return end
  storage.write_all('RPUSH', updates_key, new_updates)
  storage.write('LTRIM', updates_key, storage.text(-limits.MAX_UPDATES), '-1')
  storage.write('PEXPIRE', updates_key, storage.text(limits.UPDATES_LINGER_MS))
  storage.write('PUBLISH', updates_key, '')
  ext.update_count, new_updates = ext.update_count + #new_updates, {}
end

-- Extends the recording, or starts one with the given epoch. Returns the number of the updates that it still has.
function watching.keep_recording(epoch)
  local has_lapsed = (ext.updates_until or 0) <= now
  extension.use()
  ext.updates_until = now + limits.UPDATES_LINGER_MS
  if has_lapsed then
    ext.update_epoch, ext.update_count = epoch, 0
  end
  if has_lapsed then
    storage.write('UNLINK', updates_key)
  else
    storage.write('PEXPIRE', updates_key, storage.text(limits.UPDATES_LINGER_MS))
  end
  return has_lapsed and 0 or redis.call('LLEN', updates_key)
end

function watching.read_updates(from, count)
  return redis.call('LRANGE', updates_key, storage.text(from), storage.text(from + count - 1))
end

table.insert(pending.writers, write_updates)

return watching
