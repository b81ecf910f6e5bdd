-- Keeps the priorities of one key from running together. Each priority has its own list, and the others are its rivals.
--
-- While a rival has a lease, the first job of a list is blocked. It is stored as a postponed job whose `blocked_until`
-- equals its `postponed_until`. The end of the lease unblocks it. If a stored job is still blocked after that, its
-- timer unblocks it, so no job is stranded.
local constants = require('constants')
local ordering = require('lib.ordering')
local pending = require('lib.pending')
local records = require('lib.records')
local states = require('lib.states')
local storage = require('lib.storage')

local state = require('lib.partition').state

local RECHECK_MS = 5000

local known_bits, priority_bytes

-- The names of a key at the other priorities that the partition has had, highest first.
local function rival_names(name)
  if known_bits ~= state.priorities then
    known_bits, priority_bytes = state.priorities, {}
    for priority = 1, constants.PRIORITY_LEVELS do
      if bit.band(known_bits, 2 ^ priority) ~= 0 then table.insert(priority_bytes, string.char(priority)) end
    end
  end
  local names, prefix, own, rest = {}, string.sub(name, 1, 1), string.sub(name, 2, 2), string.sub(name, 3)
  for _, byte in ipairs(priority_bytes) do
    if byte ~= own then names[#names + 1] = prefix .. byte .. rest end
  end
  return names
end

-- Returns the rivals of a list, and whether one has a lease. Their jobs are split off their spans.
local function rivals_of(name)
  local lists, is_leased = {}, false
  for _, rival in ipairs(rival_names(name)) do
    if ordering.has_list(rival) then
      local list = ordering.key_list(rival)
      lists[#lists + 1], is_leased = list, is_leased or list.leases > 0
    end
  end
  return lists, is_leased
end

-- Whether the key of the list `name` also has jobs at another priority. Unlike `rivals_of`, this changes no state.
local function has_rival(name)
  for _, rival in ipairs(rival_names(name)) do
    if ordering.has_list(rival) then return true end
  end
  return false
end

local function is_blocked(job)
  local extra = records.extra_of(job)
  return extra.blocked_until and extra.blocked_until == extra.postponed_until
end

local function block(job)
  if is_blocked(job) then return end
  if job.turn > 0 then ordering.make_unready(job) end
  records.set_extra(job, 'postponed_until', storage.now + RECHECK_MS)
  job.extra.blocked_until = job.extra.postponed_until
  require('lib.transitions').set_timer(job, job.extra.blocked_until)
end

local function unblock(job)
  if not is_blocked(job) then return end
  pending.members[require('lib.transitions').timer_member(job, job.extra.blocked_until)] = false
  records.set_extra(job, 'postponed_until', nil)
  job.extra.blocked_until = nil
end

-- The first job of a list, if only a rival could hold it back.
local function candidate_of(list)
  local first = list.leases == 0 and list.first > 0 and records.get_stored(list.first)
  if not first or first.state ~= states.WAITING then return nil end
  return (is_blocked(first) or not records.extra_of(first).postponed_until) and first or nil
end

-- Like `ordering.open_key`, for a list without leases.
local function open(name)
  local rivals, is_leased = rivals_of(name)
  local first = candidate_of(ordering.key_list(name))
  if is_leased then return first and block(first) end
  for _, list in ipairs(rivals) do
    local rival = candidate_of(list)
    if rival and is_blocked(rival) then
      unblock(rival)
      ordering.make_ready(rival)
    end
  end
  if not first then return nil end
  unblock(first)
  ordering.make_ready(first)
  return first
end

-- Call it before a lease of the list is revived.
local function close(name)
  unblock(records.get_stored(ordering.key_list(name).first))
  for _, list in ipairs((rivals_of(name))) do
    local rival = candidate_of(list)
    if rival then block(rival) end
  end
end

-- Follows `contestKey` in libs/job-store. Returns the job that gets a pick, and whether it delays a higher priority. Returns
-- nothing if the key has a lease, since a stored job may be ready although its rival is leased.
local function contest(picked, kinds)
  local rivals, is_leased = rivals_of(picked.key)
  if is_leased then return block(picked) end
  local jobs, winner, delays_higher = { picked }, picked, false
  for _, list in ipairs(rivals) do
    local rival = candidate_of(list)
    jobs[#jobs + 1] = rival
    local is_starved = rival and records.extra_of(rival).overtakes == constants.KEY_OVERTAKES_MAX
    if is_starved and winner == picked and kinds[records.kind_of(rival)] then winner = rival end
  end
  for _, job in ipairs(jobs) do
    if job ~= winner then
      block(job)
      records.set_extra(job, 'overtakes', math.min((job.extra.overtakes or 0) + 1, constants.KEY_OVERTAKES_MAX))
      delays_higher = delays_higher or string.byte(job.lane) < string.byte(winner.lane)
    end
  end
  unblock(winner)
  ordering.make_unready(winner)
  return winner, delays_higher
end

-- Reads the rivals of several lists with one command.
local function prefetch(names)
  local fields = {}
  for _, name in ipairs(names) do
    for _, rival in ipairs(rival_names(name)) do
      fields[#fields + 1] = rival
    end
  end
  storage.prefetch_fields(fields)
end

return {
  rivals_of = rivals_of,
  has_rival = has_rival,
  open = open,
  close = close,
  contest = contest,
  prefetch = prefetch,
}
