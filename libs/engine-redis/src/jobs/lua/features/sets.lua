-- Counts the members of each set, and releases its seal.
-- `ext`: idle_sets. `extra`: is_parked, for a seal that waits for its set.
-- `records`: S name, a MessagePack map. `index`: S name; I time name, for a set that has been idle since then.
local OPEN, SEALED, ENDED = 0, 1, 2

-- The sets that this step has read, or false, and the names of those that it may have changed.
local read_sets, changed_sets = {}, {}

local function idle_member(set, name) return pack('>c1d', 'I', set.idle_at) .. name end

function job_sets.find(name)
  if read_sets[name] == nil then
    local stored = get_field('S' .. name)
    read_sets[name] = stored and cmsgpack.unpack(stored)
  end
  return read_sets[name]
end

-- Returns a set in order to change it, and creates it if it is unknown.
local function open_set(name)
  if not job_sets.find(name) then
    features.use()
    read_sets[name], member_changes['S' .. name] = { counts = { 0, 0, 0, 0, 0, 0, 0 }, phase = OPEN }, true
  end
  changed_sets[name] = true
  return read_sets[name]
end

local function end_idleness(set, name)
  if not set.idle_at then return end
  member_changes[idle_member(set, name)] = false
  set.idle_at, ext.idle_sets = nil, ext.idle_sets - 1
end

function job_sets.is_cancelled(name) return name and job_sets.find(name) and read_sets[name].is_cancelled end

function job_sets.is_sealed(name) return name and job_sets.find(name) and read_sets[name].phase ~= OPEN end

function job_sets.unfinished(set)
  local counts = set.counts
  return counts[DELAYED] + counts[WAITING] + counts[RUNNING] + counts[RETRYING]
end

function job_sets.count(job, change)
  local set = open_set(job.extra.set)
  set.counts[job.state] = set.counts[job.state] + change
  end_idleness(set, job.extra.set)
end

-- A set may have been forgotten while its finished members were retained.
function job_sets.count_finished(job, sign)
  local name = extra_of(job).set
  if not name or sign < 0 and not job_sets.find(name) then return end
  local counts = open_set(name).counts
  counts[job.state] = max(0, counts[job.state] + sign * size_of(job))
end

-- A new job takes the id of a finished one.
function job_sets.superseded(holder, job)
  if extra_of(holder).set == extra_of(job).set then job_sets.count_finished(holder, -1) end
end

function job_sets.review(name)
  local set = open_set(name)
  if job_sets.growing == name or job_sets.unfinished(set) > 0 then return end
  local seal = set.seal and get_stored(set.seal)
  if set.phase == SEALED then set.phase = ENDED end
  if seal and seal.extra.is_parked then
    set_extra(seal, 'is_parked', nil)
    set_state(seal, WAITING)
    enqueue(seal)
  end
  if seal then return end
  end_idleness(set, name)
  set.idle_at, ext.idle_sets = now, ext.idle_sets + 1
  member_changes[idle_member(set, name)] = true
  wake_at(ext.idle_sets > MAX_IDLE_SETS and now or now + IDLE_SET_MS)
end

-- Takes a member, a span of members or a seal.
function job_sets.finished(job)
  local name = job.extra.set
  if job.lane == INTERNAL_LANE then open_set(name).seal = nil
  elseif not job.replaced_by or extra_of(job.replaced_by).set ~= name then job_sets.count_finished(job, 1) end
  job_sets.review(name)
end

function job_sets.seal(job)
  local set = open_set(job.extra.set)
  end_idleness(set, job.extra.set)
  set.phase, set.seal, jobs[job.seq] = SEALED, job.seq, job
  job.state, job.since, job.extra.due_at, job.extra.is_parked = DELAYED, job.written_at, nil, true
  count_job(job, 1)
end

function job_sets.cancel(name)
  open_set(name).is_cancelled, state.is_touched = true, true
  job_sets.review(name)
end

function job_sets.describe(name)
  local set = job_sets.find(name)
  return set and { name, set.phase, set.is_cancelled and 1 or 0, set.counts } or 0
end

function job_sets.next_time()
  if ext.idle_sets == 0 then return NEVER end
  return ext.idle_sets > MAX_IDLE_SETS and now or first_time('I') + IDLE_SET_MS
end

function job_sets.advance()
  for _, member in ipairs(first_members('I', STEP_JOBS)) do
    if ext.idle_sets <= MAX_IDLE_SETS and unpack_from('>d', member, 2) + IDLE_SET_MS > now then return end
    local field = 'S' .. sub(member, 10)
    member_changes[member], member_changes[field], field_changes[field], ext.idle_sets = false, false, false, ext.idle_sets - 1
  end
end

function job_sets.write()
  for name in pairs(changed_sets) do field_changes['S' .. name] = cmsgpack.pack(read_sets[name]) end
  read_sets, changed_sets = {}, {}
end
