-- Counts the members of each set, and releases its seal.
-- `ext`: idle_sets. `extra`: is_parked, for a seal that waits for its set.
-- `records`: S name, a MessagePack map. `index`: S name; I time name, for a set that has been idle since then.
local extension = require('features.extension')
local events = require('lib.events')
local pending = require('lib.pending')
local records = require('lib.records')
local states = require('lib.states')
local storage = require('lib.storage')
local timers = require('lib.timers')
local transitions = require('lib.transitions')
local limits = require('limits')

local ext = extension.counters
local now = storage.now
local state = require('lib.partition').state

local sets = {}
-- The name of the set that is gaining a member, and therefore must not end.
sets.growing = nil

local OPEN, SEALED, ENDED = 0, 1, 2

-- The sets that this step has read, or false, and the names of those that it may have changed.
local read_sets, changed_sets = {}, {}

local function idle_member(set, name) return struct.pack('>c1d', 'I', set.idle_at) .. name end

function sets.find(name)
  if read_sets[name] == nil then
    local stored = storage.get_field('S' .. name)
    read_sets[name] = stored and cmsgpack.unpack(stored)
  end
  return read_sets[name]
end

-- Returns a set in order to change it, and creates it if it is unknown.
local function open_set(name)
  if not sets.find(name) then
    extension.use()
    read_sets[name], pending.members['S' .. name] = { counts = { 0, 0, 0, 0, 0, 0, 0 }, phase = OPEN }, true
  end
  changed_sets[name] = true
  return read_sets[name]
end

local function end_idleness(set, name)
  if not set.idle_at then return end
  pending.members[idle_member(set, name)] = false
  set.idle_at, ext.idle_sets = nil, ext.idle_sets - 1
end

function sets.is_cancelled(name) return name and sets.find(name) and read_sets[name].is_cancelled end

function sets.is_sealed(name) return name and sets.find(name) and read_sets[name].phase ~= OPEN end

function sets.unfinished(set)
  local counts = set.counts
  return counts[states.DELAYED] + counts[states.WAITING] + counts[states.RUNNING] + counts[states.RETRYING]
end

function sets.count(job, change)
  local set = open_set(job.extra.set)
  set.counts[job.state] = set.counts[job.state] + change
  end_idleness(set, job.extra.set)
end

-- A member was discarded because this job does its work, so its set must wait for this job.
function sets.join(holder, name)
  if records.extra_of(holder).set or sets.is_cancelled(name) then return end
  records.set_extra(holder, 'set', name)
  sets.count(holder, 1)
end

-- A set may have been forgotten while its finished members were retained.
function sets.count_finished(job, sign)
  local name = records.extra_of(job).set
  if not name or sign < 0 and not sets.find(name) then return end
  local counts = open_set(name).counts
  counts[job.state] = math.max(0, counts[job.state] + sign * records.size_of(job))
end

-- A new job takes the id of a finished one.
function sets.superseded(holder, job)
  if records.extra_of(holder).set == records.extra_of(job).set then sets.count_finished(holder, -1) end
end

-- A redriven member no longer counts as failed. If a member has its id, `superseded` sees to that.
function sets.redriven(holder, name)
  if holder and records.extra_of(holder).set == name then return end
  local counts = open_set(name).counts
  counts[states.FAILED] = math.max(0, counts[states.FAILED] - 1)
end

function sets.review(name)
  local set = open_set(name)
  if sets.growing == name or sets.unfinished(set) > 0 then return end
  local seal = set.seal and records.get_stored(set.seal)
  if set.phase == SEALED then set.phase = ENDED end
  if seal and seal.extra.is_parked then
    records.set_extra(seal, 'is_parked', nil)
    records.set_state(seal, states.WAITING)
    transitions.enqueue(seal)
  end
  if seal then return end
  end_idleness(set, name)
  set.idle_at, ext.idle_sets = now, ext.idle_sets + 1
  pending.members[idle_member(set, name)] = true
  events.wake_at(ext.idle_sets > limits.MAX_IDLE_SETS and now or now + limits.IDLE_SET_MS)
end

-- Takes a member, a span of members or a seal.
function sets.finished(job)
  local name = job.extra.set
  if job.lane == records.INTERNAL_LANE then
    open_set(name).seal = nil
  elseif not job.replaced_by or records.extra_of(job.replaced_by).set ~= name then
    sets.count_finished(job, 1)
  end
  sets.review(name)
end

function sets.seal(job)
  local set = open_set(job.extra.set)
  end_idleness(set, job.extra.set)
  set.phase, set.seal, records.jobs[job.seq] = SEALED, job.seq, job
  job.state, job.since, job.extra.due_at, job.extra.is_parked = states.DELAYED, job.written_at, nil, true
  records.count_job(job, 1)
end

function sets.cancel(name)
  open_set(name).is_cancelled, state.is_touched = true, true
  sets.review(name)
end

function sets.describe(name)
  local set = sets.find(name)
  return set and { name, set.phase, set.is_cancelled and 1 or 0, set.counts } or 0
end

function sets.next_time()
  if ext.idle_sets == 0 then return storage.NEVER end
  return ext.idle_sets > limits.MAX_IDLE_SETS and now or timers.first_time('I') + limits.IDLE_SET_MS
end

function sets.advance()
  for _, member in ipairs(storage.first_members('I', storage.STEP_JOBS)) do
    if ext.idle_sets <= limits.MAX_IDLE_SETS and struct.unpack('>d', member, 2) + limits.IDLE_SET_MS > now then
      return
    end
    local field = 'S' .. string.sub(member, 10)
    pending.members[member], pending.members[field], pending.fields[field], ext.idle_sets =
      false, false, false, ext.idle_sets - 1
  end
end

local function write_sets()
  for name in pairs(changed_sets) do
    pending.fields['S' .. name] = cmsgpack.pack(read_sets[name])
  end
  read_sets, changed_sets = {}, {}
end

table.insert(pending.writers, write_sets)

return sets
