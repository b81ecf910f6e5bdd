-- Reads since when keys without a tenant have had their first jobs. It follows `keyTimes` in libs/job-store.
-- Arguments: the keys. Result: for each { the earliest time of any priority, that of the lowest }, with 0 for none.
local constants = require('constants')
local ordering = require('lib.ordering')
local records = require('lib.records')
local request = require('lib.request')
local spans = require('lib.spans')
local storage = require('lib.storage')

local state = require('lib.partition').state

local function first_time(stored_list)
  local seq = struct.unpack('>d', stored_list)
  -- Only a revoked lease is left, which goes before every job.
  if seq == 0 then return 1 end
  local job = spans.view_job(seq)
  local extra = records.extra_of(job)
  return math.max(extra.enqueued_at or job.written_at, extra.due_at or 0)
end

local function read_priority(priority, result)
  local names, lane = {}, string.char(priority)
  for at, key in ipairs(request.args) do
    names[at] = ordering.key_name(lane, key)
  end
  storage.prefetch_fields(names)
  for at, times in ipairs(result) do
    local stored = storage.get_field(names[at])
    local time = stored and first_time(stored)
    if time and (times[1] == 0 or time < times[1]) then times[1] = time end
    if time and priority == constants.PRIORITY_LEVELS then times[2] = time end
  end
end

return request.respond(function()
  local result = {}
  for at = 1, #request.args do
    result[at] = { 0, 0 }
  end
  for priority = 1, constants.PRIORITY_LEVELS do
    if bit.band(state.priorities, 2 ^ priority) ~= 0 then read_priority(priority, result) end
  end
  return result
end)
