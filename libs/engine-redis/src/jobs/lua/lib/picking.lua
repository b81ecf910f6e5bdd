-- Chooses the next job of a claim. A lane holds the ready jobs of one priority and kind, by turn.
local constants = require('constants')
local features = require('lib.features')
local ordering = require('lib.ordering')
local pending = require('lib.pending')
local records = require('lib.records')
local spans = require('lib.spans')
local storage = require('lib.storage')

local state = require('lib.partition').state

local NO_MEMBERS = {}

-- Returns a cursor over the members with a prefix, which reads them in growing pages. If the caller sets its `after`, it
-- starts after that member.
local function open_cursor(prefix, page)
  return { prefix = prefix, members = NO_MEMBERS, at = 1, page = page, has_more = true }
end

-- Appends a member that has become ready during this claim.
local function add_member(lane, member)
  local added = lane.added or {}
  lane.added, added[#added + 1] = added, member
end

-- Returns the lanes of some kinds, as a list of levels from the highest priority down, and by name.
local function open_lanes(kinds, page)
  local levels, lanes, bits = {}, {}, bit.rshift(state.priorities, 1)
  while bits > 0 do
    local lowest_bit = bit.band(bits, -bits)
    local _, priority = math.frexp(lowest_bit)
    local level = { nil, priority = priority }
    for kind in pairs(kinds) do
      local name = struct.pack('>BHc0', priority, #kind, kind)
      lanes[name] = open_cursor('r' .. name, page)
      level[#level + 1] = lanes[name]
    end
    levels[#levels + 1], bits = level, bits - lowest_bit
  end
  return levels, lanes
end

-- Returns the first member of a lane. Its `added` members became ready during this claim, so they come last.
local function peek(lane, wanted)
  local member = lane.members[lane.at]
  -- This claim may have closed the key of a job that was ready.
  while member and pending.members[member] == false do
    lane.at = lane.at + 1
    member = lane.members[lane.at]
  end
  if member then return member end
  if lane.has_more then
    local page = math.min(lane.page, wanted)
    lane.members = storage.first_members(lane.prefix, page, lane.members[lane.at - 1] or lane.after)
    lane.at, lane.page, lane.has_more = 1, 4 * page, #lane.members == page
    return peek(lane, wanted)
  end
  if not lane.added then return nil end
  lane.members, lane.at, lane.added = lane.added, 1, nil
  return peek(lane, wanted)
end

-- Returns the lane of a level whose first job has the smallest turn.
local function first_lane(level, wanted)
  if #level == 1 then return peek(level[1], wanted) and level[1] end
  local best, best_turn = nil, storage.NEVER
  for _, lane in ipairs(level) do
    local member = peek(lane, wanted)
    local turn = member and struct.unpack('>d', member, #member - 15)
    if turn and turn < best_turn then
      best, best_turn = lane, turn
    end
  end
  return best
end

-- Returns what `first_of` finds in the level that gets the next pick, and whether a second priority has jobs too.
local function choose_level(levels, wanted, first_of)
  local highest, lower, lower_priority
  for at = 1, #levels do
    local first, priority = first_of(levels[at], wanted), levels[at].priority
    if first and not highest then
      highest = first
    elseif first and (not lower or lower_priority <= state.lower and priority > state.lower) then
      lower, lower_priority = first, priority
    end
  end
  if not lower then return highest, false end
  state.contested = (state.contested + 1) % constants.LOWER_PRIORITY_EVERY
  if state.contested > 0 then return highest, true end
  state.lower = lower_priority
  return lower, true
end

-- Removes the first job or span of a lane from the ready ones, and returns it. It has at most `wanted` jobs, and none
-- after those that have `bytes`.
local function take_first(lane, wanted, bytes)
  local member = lane.members[lane.at]
  local job = records.get_stored(storage.last_number(member))
  local sizes, count = records.extra_of(job).sizes, 1
  ordering.make_unready(job)
  while sizes and count < wanted and count < #sizes and bytes > sizes[count] do
    bytes, count = bytes - sizes[count], count + 1
  end
  if count == records.size_of(job) then
    lane.at = lane.at + 1
    return job
  end
  local head, rest = spans.split(job, count)
  lane.members[lane.at] = spans.ready_member(rest)
  return head
end

-- Removes the next job or span from the ready ones, and returns it.
local function pick(levels, wanted, bytes)
  if state.extension and state.extension.named_jobs > 0 then return features.fairness.pick(levels, wanted, bytes) end
  local lane, is_contested = choose_level(levels, wanted, first_lane)
  return lane and take_first(lane, is_contested and 1 or wanted, bytes)
end

return {
  open_cursor = open_cursor,
  add_member = add_member,
  open_lanes = open_lanes,
  peek = peek,
  first_lane = first_lane,
  choose_level = choose_level,
  take_first = take_first,
  pick = pick,
}
