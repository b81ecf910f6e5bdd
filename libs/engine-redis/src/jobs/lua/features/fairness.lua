-- Chooses the next job of a claim while named tenants have jobs.
--
-- A candidate is a tenant's `name`, `load` and `pass`, and the `level` in which it has jobs. The index does not show the
-- changes of this claim, so a tenant that has had a pick is skipped there, and its candidates go to a heap in each level.
-- They do so only once the tenant could go first again, which is rare while many tenants have no lease.
local tenants = require('features.tenants')
local picking = require('lib.picking')
local records = require('lib.records')
local storage = require('lib.storage')

local ext = require('features.extension').counters

local fairness = {}

-- A claim that reads further tenants of a lane will probably pick them, so their records are prefetched.
local FIRST_PAGE = 16
-- In the index of a lane, this sorts after the tenants without a lease and before the others.
local AFTER_IDLE = struct.pack('>d', 0) .. '\255'

-- By tenant, its number of picks in this claim. By prefix, the cursors over the tenants' jobs.
local pick_counts, tenant_cursors = {}, {}
-- The tenants whose latest pick the heaps do not show yet, and the lowest load among them.
local picked, picked_load = {}, storage.NEVER
-- The tenant of each pick in this claim.
local all_picks = {}

-- Lua's own order of strings depends on the server's locale.
local function is_name_before(a, b)
  for at = 1, math.min(#a, #b) do
    local difference = string.byte(a, at) - string.byte(b, at)
    if difference ~= 0 then return difference < 0 end
  end
  return #a < #b
end

local function goes_before(a, b)
  if a.load ~= b.load then return a.load < b.load end
  if a.pass ~= b.pass then return a.pass < b.pass end
  return is_name_before(a.name, b.name)
end

local function heap_push(heap, candidate)
  local at = #heap + 1
  while at > 1 and goes_before(candidate, heap[math.floor(at / 2)]) do
    heap[at], at = heap[math.floor(at / 2)], math.floor(at / 2)
  end
  heap[at] = candidate
end

local function heap_pop(heap)
  local moved, at = table.remove(heap), 1
  if #heap == 0 then return end
  while 2 * at <= #heap do
    local child = heap[2 * at + 1] and goes_before(heap[2 * at + 1], heap[2 * at]) and 2 * at + 1 or 2 * at
    if not goes_before(heap[child], moved) then break end
    heap[at], at = heap[child], child
  end
  heap[at] = moved
end

local function open_level(level, levels)
  level.levels, level.heap, level.names, level.queues, level.busy_queues = levels, {}, {}, {}, {}
  level.lights = {}
  for at, lane in ipairs(level) do
    level.names[at] = string.sub(lane.prefix, 2)
    level.queues[at] = picking.open_cursor('q' .. level.names[at], FIRST_PAGE)
    if ext.with_settings > 0 then
      level.busy_queues[at] = picking.open_cursor('q' .. level.names[at], 1)
      level.busy_queues[at].after = 'q' .. level.names[at] .. AFTER_IDLE
    end
  end
end

local function requeue(tenant, levels)
  if not tenants.is_eligible(tenant) then return end
  local name, load = tenant[tenants.NAME], tenant[tenants.LEASES] / tenants.weight_of(tenant)
  for _, level in ipairs(levels) do
    for _, lane in ipairs(level.names) do
      if (tenant[tenants.LANES][lane] or 0) > 0 then
        heap_push(
          level.heap,
          { name = name, load = load, pass = tenant[tenants.PASS], level = level, picks = pick_counts[name] }
        )
        break
      end
    end
  end
end

-- Returns the first tenant in the index of a lane that has had no pick.
local function first_indexed(level, queue, wanted)
  local first = queue.first
  while not first or pick_counts[first.name] do
    if first then
      queue.at, queue.first = queue.at + 1, nil
    end
    local member = picking.peek(queue, wanted + 1)
    if not member then return nil end
    local load, pass, at = struct.unpack('>dd', member, #queue.prefix + 1)
    if queue.at == 1 and #queue.members > FIRST_PAGE then tenants.prefetch(queue.members, at) end
    first = { name = string.sub(member, at), load = load, pass = pass, level = level }
    queue.first = first
  end
  return first
end

-- Returns the first named tenant among some cursors over the index, and the tenants that have had a pick.
local function first_named(level, queues, wanted)
  local heap, best = level.heap, nil
  for at = 1, #queues do
    local first = first_indexed(level, queues[at], wanted)
    if first and (not best or goes_before(first, best)) then best = first end
  end
  if picked[1] and (not best or best.load >= picked_load) then
    for at = 1, #picked do
      requeue(picked[at], level.levels)
      picked[at] = nil
    end
    picked_load = storage.NEVER
  end
  while heap[1] and heap[1].picks ~= pick_counts[heap[1].name] do
    heap_pop(heap)
  end
  if heap[1] and (not best or goes_before(heap[1], best)) then best = heap[1] end
  return best
end

local function count_members(lane, from, to)
  return redis.call('ZLEXCOUNT', storage.index_key, '[q' .. lane .. from, '(q' .. lane .. to)
end

local function add_light(light, load, change)
  if load == 0 then light.idle = light.idle + change end
  if load and load >= light.load then light.leased = light.leased + change end
end

-- Returns how many named tenants of a level have no lease, and how many have at least `load`. A tenant counts in each lane.
-- The index is counted once in a claim, and each call then applies the picks since the previous one.
local function count_light(level, load)
  local light = level.lights[load]
  if not light then
    light = { load = load, idle = 0, leased = 0, applied = 0, loads = {} }
    level.lights[load] = light
    for _, lane in ipairs(level.names) do
      light.idle = light.idle + count_members(lane, '', AFTER_IDLE)
      light.leased = light.leased + count_members(lane, struct.pack('>d', load), '\255')
    end
  end
  for at = light.applied + 1, #all_picks do
    local tenant = all_picks[at]
    local current = tenants.is_eligible(tenant) and tenant[tenants.LEASES] / tenants.weight_of(tenant)
    for _, lane in ipairs(level.names) do
      local key = lane .. tenant[tenants.NAME]
      add_light(light, light.loads[key] == nil and tenants.indexed_load(tenant, lane) or light.loads[key], -1)
      light.loads[key] = (tenant[tenants.LANES][lane] or 0) > 0 and current or false
      add_light(light, light.loads[key], 1)
    end
  end
  light.applied = #all_picks
  return light.idle, light.leased
end

-- Whether a tenant that has leases gets the next one, although `first` has none. It follows `overtakes` in the job store.
local function overtakes(busy, first, level)
  if busy.load >= 1 then return false end
  local weight = first.name == '' and 1 or tenants.weight_of(tenants.open(first.name))
  if busy.load >= 1 / weight then return false end
  local idle, leased = count_light(level, 1 / weight)
  local total = (idle + leased + (first.name == '' and 1 or 0)) * weight
  return busy.load < (busy.pass < first.pass and leased + 1 or leased) / total
end

local function first_candidate(level, wanted)
  local best, lane = first_named(level, level.queues, wanted), picking.first_lane(level, wanted)
  if lane then
    local unnamed = { name = '', load = ext.unnamed_leases, pass = ext.unnamed_pass, lane = lane, is_alone = not best }
    best = best and goes_before(best, unnamed) and best or unnamed
  end
  if not best or best.load > 0 or not level.busy_queues[1] then return best end
  local busy = first_named(level, level.busy_queues, wanted)
  return busy and overtakes(busy, best, level) and busy or best
end

local function cursor_of(name, lane)
  local prefix = tenants.ready_prefix(name, lane)
  local cursor = tenant_cursors[prefix] or picking.open_cursor(prefix, 1)
  tenant_cursors[prefix] = cursor
  return cursor
end

-- Takes a job that has become ready during this claim.
function fairness.add_ready(job) picking.add_member(cursor_of(job.extra.tenant, job.lane), tenants.ready_member(job)) end

-- Returns the cursor at the tenant's earliest turn in some lanes.
local function first_cursor(tenant, lanes, wanted)
  if #lanes == 1 then
    local cursor = cursor_of(tenant[tenants.NAME], lanes[1])
    return picking.peek(cursor, wanted) and cursor
  end
  local cursors = {}
  for _, lane in ipairs(lanes) do
    if (tenant[tenants.LANES][lane] or 0) > 0 then cursors[#cursors + 1] = cursor_of(tenant[tenants.NAME], lane) end
  end
  return picking.first_lane(cursors, wanted)
end

local function pick_named(candidate, wanted)
  local name = candidate.name
  local tenant = tenants.open(name)
  local weight = tenants.weight_of(tenant)
  tenants.count_pick(tenant)
  all_picks[#all_picks + 1] = tenant
  ext.pass = math.max(ext.pass, tenant[tenants.PASS])
  tenant[tenants.PASS], pick_counts[name] = ext.pass + 1 / weight, (pick_counts[name] or 0) + 1
  picked[#picked + 1], picked_load = tenant, math.min(picked_load, (tenant[tenants.LEASES] + 1) / weight)
  return picking.take_first(first_cursor(tenant, candidate.level.names, wanted), 1, 0)
end

function fairness.pick(levels, wanted, bytes)
  if levels[1] and not levels[1].heap then
    for _, level in ipairs(levels) do
      open_level(level, levels)
    end
  end
  local candidate, is_contested = picking.choose_level(levels, wanted, first_candidate)
  if not candidate then return nil end
  if candidate.name ~= '' then return pick_named(candidate, wanted) end
  local job = picking.take_first(candidate.lane, candidate.is_alone and not is_contested and wanted or 1, bytes)
  for _ = 1, records.size_of(job) do
    ext.pass = math.max(ext.pass, ext.unnamed_pass)
    ext.unnamed_pass = ext.pass + 1
  end
  return job
end

return fairness
