-- Chooses the next job of a claim while named tenants have jobs.
--
-- A candidate is a tenant's `name`, `load` and `pass`, and the `level` in which it has jobs. The index does not show the
-- changes of this claim, so a tenant that has had a pick is skipped there, and its candidates go to a heap in each level.

-- By tenant: its number of picks in this claim, and its cursors by lane.
local pick_counts, tenant_cursors = {}, {}
-- The tenant of the previous pick, whose job has been leased since.
local last_picked

-- Lua's own order of strings depends on the server's locale.
local function is_name_before(a, b)
  for at = 1, min(#a, #b) do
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
  while at > 1 and goes_before(candidate, heap[floor(at / 2)]) do heap[at], at = heap[floor(at / 2)], floor(at / 2) end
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

local function open_level(level)
  level.heap, level.names, level.queues = {}, {}, {}
  for at, lane in ipairs(level) do
    level.names[at] = sub(lane.prefix, 2)
    level.queues[at] = open_cursor('q' .. level.names[at], 16)
  end
end

-- Returns the first tenant in the index of a lane that has had no pick.
local function first_indexed(level, queue, wanted)
  while not queue.first or pick_counts[queue.first.name] do
    if queue.first then queue.at, queue.first = queue.at + 1, nil end
    local member = peek(queue, wanted + 1)
    if not member then return nil end
    local load, pass, at = unpack_from('>dd', member, #queue.prefix + 1)
    queue.first = { name = sub(member, at), load = load, pass = pass, level = level }
  end
  return queue.first
end

local function first_candidate(level, wanted)
  local heap = level.heap
  while heap[1] and heap[1].picks ~= pick_counts[heap[1].name] do heap_pop(heap) end
  local best = heap[1]
  for at = 1, #level.queues do
    local first = first_indexed(level, level.queues[at], wanted)
    if first and (not best or goes_before(first, best)) then best = first end
  end
  local lane = first_lane(level, wanted)
  if not lane then return best end
  local unnamed = { name = '', load = ext.unnamed_leases, pass = ext.unnamed_pass, lane = lane, is_alone = not best }
  return best and goes_before(best, unnamed) and best or unnamed
end

local function requeue(tenant, levels)
  if not tenancy.is_eligible(tenant) then return end
  local name, load = tenant.name, tenant.leases / tenancy.weight_of(tenant)
  for _, level in ipairs(levels) do
    for _, lane in ipairs(level.names) do
      if (tenant.lanes[lane] or 0) > 0 then
        heap_push(level.heap, { name = name, load = load, pass = tenant.pass, level = level, picks = pick_counts[name] })
        break
      end
    end
  end
end

local function cursor_of(name, lane)
  local prefix = tenancy.ready_prefix(name, lane)
  tenant_cursors[prefix] = tenant_cursors[prefix] or open_cursor(prefix, 1)
  return tenant_cursors[prefix]
end

-- Takes a job that has become ready during this claim.
function fairness.add_ready(job)
  local added = cursor_of(job.extra.tenant, job.lane).added
  added[#added + 1] = tenancy.ready_member(job)
end

local function pick_named(candidate, wanted)
  local name, cursors = candidate.name, {}
  local tenant = tenancy.open(name)
  for _, lane in ipairs(candidate.level.names) do
    if (tenant.lanes[lane] or 0) > 0 then cursors[#cursors + 1] = cursor_of(name, lane) end
  end
  local rate = tenancy.rate_of(tenant)
  if rate then tenant.next_at = max(tenant.next_at, now - RATE_SLACK_MS) + rate[2] / rate[1] end
  ext.pass = max(ext.pass, tenant.pass)
  tenant.pass, pick_counts[name], last_picked = ext.pass + 1 / tenancy.weight_of(tenant), (pick_counts[name] or 0) + 1, tenant
  return take_first(first_lane(cursors, wanted), 1, 0)
end

function fairness.pick(levels, wanted, bytes)
  if levels[1] and not levels[1].heap then
    for _, level in ipairs(levels) do open_level(level) end
  end
  if last_picked then requeue(last_picked, levels) end
  last_picked = nil
  local candidate, is_contested = choose_level(levels, wanted, first_candidate)
  if not candidate then return nil end
  if candidate.name ~= '' then return pick_named(candidate, wanted) end
  local job = take_first(candidate.lane, candidate.is_alone and not is_contested and wanted or 1, bytes)
  for _ = 1, size_of(job) do
    ext.pass = max(ext.pass, ext.unnamed_pass)
    ext.unnamed_pass = ext.pass + 1
  end
  return job
end
