-- Cancels a set and its unfinished members, as far as one step reaches.
-- Arguments: name, the first seq. Result: { the number of cancelled jobs, the seq to continue from or 0, 0 }.
local features = require('lib.features')
local reading = require('lib.reading')
local records = require('lib.records')
local request = require('lib.request')
local spans = require('lib.spans')
local states = require('lib.states')
local transitions = require('lib.transitions')

local args = request.args

local name, first = args[1], args[2]

local function is_member(job) return records.extra_of(job).set == name end

return request.respond(function()
  local count = 0
  features.sets.cancel(name)
  local set = features.sets.find(name)
  if features.sets.unfinished(set) == 0 then return { 0, 0, 0 } end
  local from = reading.scan(
    { states.DELAYED, states.WAITING, states.RUNNING, states.RETRYING },
    first,
    false,
    function(seq)
      if not is_member(spans.find_stored(seq)) then return false end
      local job = spans.get_job(seq)
      count = count + (features.successors.matches(job, is_member) and 2 or 1)
      transitions.finish(job, states.CANCELLED)
    end
  )
  return { count, features.sets.unfinished(set) > 0 and from or 0, 0 }
end)
