-- Chooses the next job of a claim. A lane holds the ready jobs of one priority and kind, by turn.

-- Returns the lanes of some kinds, as a list of levels from the highest priority down, and by name.
local function open_lanes(kinds, page)
  local levels, lanes = {}, {}
  for priority = 1, PRIORITY_LEVELS do
    if bit.band(state.priorities, 2 ^ priority) ~= 0 then
      local level = { priority = priority }
      for kind in pairs(kinds) do
        local name = pack('>BHc0', priority, #kind, kind)
        lanes[name] = { prefix = 'r' .. name, members = {}, at = 1, page = page, has_more = true, added = {} }
        level[#level + 1] = lanes[name]
      end
      levels[#levels + 1] = level
    end
  end
  return levels, lanes
end

-- Returns the first member of a lane. Its `added` members became ready during this claim, so they come last.
local function peek(lane, wanted)
  local member = lane.members[lane.at]
  if member then return member end
  if lane.has_more then
    local page = min(lane.page, wanted)
    lane.members = first_members(lane.prefix, page, lane.members[lane.at - 1])
    lane.at, lane.page, lane.has_more = 1, 4 * page, #lane.members == page
    return peek(lane, wanted)
  end
  if #lane.added == 0 then return nil end
  lane.members, lane.at, lane.added = lane.added, 1, {}
  return lane.members[1]
end

-- Returns the lane of a level whose first job has the smallest turn.
local function first_lane(level, wanted)
  if #level == 1 then return peek(level[1], wanted) and level[1] end
  local best, best_turn = nil, NEVER
  for _, lane in ipairs(level) do
    local member = peek(lane, wanted)
    local turn = member and unpack_from('>d', member, #member - 15)
    if turn and turn < best_turn then best, best_turn = lane, turn end
  end
  return best
end

-- Returns the lane for the next job, and whether a second priority has jobs too.
local function choose_lane(levels, wanted)
  local highest, lower, lower_priority
  for at = 1, #levels do
    local lane, priority = first_lane(levels[at], wanted), levels[at].priority
    if lane and not highest then highest = lane
    elseif lane and (not lower or lower_priority <= state.lower and priority > state.lower) then
      lower, lower_priority = lane, priority
    end
  end
  if not lower then return highest, false end
  state.contested = (state.contested + 1) % LOWER_PRIORITY_EVERY
  if state.contested > 0 then return highest, true end
  state.lower = lower_priority
  return lower, true
end

-- Removes the next job or span from the ready ones, and returns it. The claim may still take `wanted` jobs, and adds
-- none once they have `bytes`.
local function pick(levels, wanted, bytes)
  local lane, is_contested = choose_lane(levels, wanted)
  if not lane then return nil end
  local member = lane.members[lane.at]
  local job = get_stored(last_number(member))
  local sizes, count = extra_of(job).sizes, 1
  member_changes[member] = false
  while sizes and not is_contested and count < wanted and count < #sizes and bytes > sizes[count] do
    bytes, count = bytes - sizes[count], count + 1
  end
  if count == size_of(job) then
    lane.at = lane.at + 1
    return job
  end
  local head, rest = split(job, count)
  lane.members[lane.at] = ready_member(rest)
  return head
end
