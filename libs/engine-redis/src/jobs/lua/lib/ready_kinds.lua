-- Finds the kinds that have jobs which can start.
local features = require('lib.features')
local reading = require('lib.reading')

local state = require('lib.partition').state

-- Returns the kind of each lane with such jobs, as many as one step allows.
local function list()
  local _, kinds = reading.lane_heads('r')
  if state.extension and state.extension.named_jobs > 0 then features.tenants.add_lanes(kinds) end
  for at, lane in ipairs(kinds) do
    kinds[at] = string.sub(lane, 4)
  end
  return kinds
end

return { list = list }
