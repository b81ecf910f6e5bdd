-- Decides which jobs can start. The waiting, running and retrying jobs of a key form a doubly linked list. A key's
-- record holds the seqs of its first and last job, and its number of leases. For a job that was added in a span, it
-- holds only its seq, which stays true while the span is leased. A key's leases are from one claim. Once one of them has
-- expired, its token identifies that claim, and follows in the record as `claim` while the key has leases.
local features = require('lib.features')
local partition = require('lib.partition')
local pending = require('lib.pending')
local records = require('lib.records')
local spans = require('lib.spans')
local states = require('lib.states')
local storage = require('lib.storage')

local MAX_KEY_BYTES = 40

local key_lists = {}

-- The field of a key. A long key is replaced by its hash. Two keys with one hash would only wait for each other.
local function key_name(lane, key)
  if #key <= MAX_KEY_BYTES then return 'k' .. string.sub(lane, 1, 1) .. '=' .. key end
  return 'k' .. string.sub(lane, 1, 1) .. '#' .. redis.sha1hex(key)
end

-- The caller may change the list. Call it before a lease of the key starts or ends.
local function key_list(name)
  local list = key_lists[name]
  if list then return list end
  local stored, first, last, leases = storage.get_field(name), 0, 0, 0
  if stored and #stored == 8 then
    first = struct.unpack('>d', stored)
    last, leases = first, spans.get_job(first).token > 0 and 1 or 0
  elseif stored then
    first, last, leases = struct.unpack('>ddI4', stored)
  end
  list = { first = first, last = last, leases = leases }
  if stored and #stored > 20 then list.claim = struct.unpack('>d', stored, 21) end
  key_lists[name] = list
  return list
end

local function has_list(name) return key_lists[name] or storage.get_field(name) end

-- The module `key_priorities`, if the partition has had several priorities. Bit 0 stands for internal jobs.
local function priorities()
  local bits = bit.rshift(partition.state.priorities, 1)
  return bit.band(bits, bits - 1) ~= 0 and require('lib.key_priorities')
end

-- Takes the jobs of a span out of their keys.
local function free_keys(span)
  local keys = records.extra_of(span).keys
  if not keys then return end
  for at = 1, #keys do
    pending.fields[keys[at]] = false
  end
  span.extra.keys = nil
end

local function make_ready(job)
  if job.turn == 0 then
    job.turn, pending.jobs[job.seq] = partition.next_turns(records.size_of(job)), true
  end
  if records.extra_of(job).tenant then return features.tenants.set_ready(job, true) end
  pending.members[spans.ready_member(job)], pending.ready_lanes[job.lane] = true, true
end

local function make_unready(job)
  if records.extra_of(job).tenant then return features.tenants.set_ready(job, false) end
  pending.members[spans.ready_member(job)] = false
end

-- Makes the first job of a key ready if nothing holds it back, and returns it then.
local function open_key(name)
  local list = key_list(name)
  if list.leases == 0 and priorities() then return priorities().open(name) end
  local first = list.leases == 0 and list.first > 0 and records.get_stored(list.first)
  if not first or first.state ~= states.WAITING or records.extra_of(first).postponed_until then return nil end
  make_ready(first)
  return first
end

-- Call it for a job that has just become `waiting`, and is in the list of its key.
local function offer(job)
  if job.extra and job.extra.replaced_seq and features.replacements.hold(job) then return end
  if job.key == '' then
    make_ready(job)
  elseif key_list(job.key).first == job.seq then
    open_key(job.key)
  end
end

local function join_key(job)
  local list = key_list(job.key)
  job.previous, job.next = list.last, 0
  if list.last == 0 then
    list.first = job.seq
  else
    records.get_stored(list.last).next, pending.jobs[list.last] = job.seq, true
  end
  list.last = job.seq
end

local function leave_key(job)
  local list, previous, next = key_list(job.key), job.previous, job.next
  if previous == 0 then
    list.first = next
  else
    records.get_stored(previous).next, pending.jobs[previous] = next, true
  end
  if next == 0 then
    list.last = previous
  else
    records.get_stored(next).previous, pending.jobs[next] = previous, true
  end
  job.previous, job.next = 0, 0
end

local function write_keys()
  if not next(key_lists) then return end
  for name, list in pairs(key_lists) do
    local is_used = list.first > 0 or list.leases > 0
    pending.fields[name] = is_used
      and struct.pack(list.claim and '>ddI4d' or '>ddI4', list.first, list.last, list.leases, list.claim)
  end
  key_lists = {}
end

table.insert(pending.writers, write_keys)

return {
  key_name = key_name,
  key_list = key_list,
  has_list = has_list,
  priorities = priorities,
  free_keys = free_keys,
  make_ready = make_ready,
  make_unready = make_unready,
  open_key = open_key,
  offer = offer,
  join_key = join_key,
  leave_key = leave_key,
}
