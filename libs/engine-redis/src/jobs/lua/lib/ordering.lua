-- Decides which jobs can start. The waiting, running and retrying jobs of a key form a doubly linked list. A key's
-- record holds the seqs of its first and last job, and its number of leases. For a job that was added in a span, it
-- holds only its seq, which stays true while the span is leased.
local MAX_KEY_BYTES = 40

local key_lists = {}

-- The field of a key. A long key is replaced by its hash. Two keys with one hash would only wait for each other.
local function key_name(lane, key)
  if #key <= MAX_KEY_BYTES then return 'k' .. sub(lane, 1, 1) .. '=' .. key end
  return 'k' .. sub(lane, 1, 1) .. '#' .. redis.sha1hex(key)
end

-- The caller may change the list. Call it before a lease of the key starts or ends.
local function key_list(name)
  local list = key_lists[name]
  if list then return list end
  local stored, first, last, leases = get_field(name), 0, 0, 0
  if stored and #stored == 8 then
    first = unpack_from('>d', stored)
    last, leases = first, get_job(first).token > 0 and 1 or 0
  elseif stored then
    first, last, leases = unpack_from('>ddI4', stored)
  end
  list = { first = first, last = last, leases = leases }
  key_lists[name] = list
  return list
end

local function is_key_free(name) return not (key_lists[name] or get_field(name)) end

-- Takes the jobs of a span out of their keys.
local function free_keys(span)
  local keys = extra_of(span).keys
  if not keys then return end
  for at = 1, #keys do field_changes[keys[at]] = false end
  span.extra.keys = nil
end

local function make_ready(job)
  if job.turn == 0 then job.turn, changed_jobs[job.seq] = next_turns(size_of(job)), true end
  if IS_FULL and extra_of(job).tenant then return tenancy.set_ready(job, true) end
  member_changes[ready_member(job)], ready_lanes[job.lane] = true, true
end

local function make_unready(job)
  if IS_FULL and extra_of(job).tenant then return tenancy.set_ready(job, false) end
  member_changes[ready_member(job)] = false
end

-- Makes the first job of a key ready if nothing holds it back, and returns it then.
local function open_key(name)
  local list = key_list(name)
  local first = list.leases == 0 and list.first > 0 and get_stored(list.first)
  if not first or first.state ~= WAITING or extra_of(first).postponed_until then return nil end
  make_ready(first)
  return first
end

-- Call it for a job that has just become `waiting`, and is in the list of its key.
local function offer(job)
  if job.key == '' then make_ready(job) elseif key_list(job.key).first == job.seq then open_key(job.key) end
end

local function join_key(job)
  local list = key_list(job.key)
  job.previous, job.next = list.last, 0
  if list.last == 0 then list.first = job.seq else get_stored(list.last).next, changed_jobs[list.last] = job.seq, true end
  list.last = job.seq
end

local function leave_key(job)
  local list, previous, next = key_list(job.key), job.previous, job.next
  if previous == 0 then list.first = next else get_stored(previous).next, changed_jobs[previous] = next, true end
  if next == 0 then list.last = previous else get_stored(next).previous, changed_jobs[next] = previous, true end
  job.previous, job.next = 0, 0
end

local function write_keys()
  for name, list in pairs(key_lists) do
    local is_used = list.first > 0 or list.leases > 0
    field_changes[name] = is_used and pack('>ddI4', list.first, list.last, list.leases)
  end
  key_lists = {}
end
