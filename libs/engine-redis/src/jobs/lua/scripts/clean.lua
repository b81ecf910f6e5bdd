-- Removes the finished jobs of one state, as far as one step reaches.
-- Arguments: the state, their least age in ms, the first seq, the time of the first step or 0.
-- Result: { the number of removed jobs, the seq to continue from or 0, the time of the first step }.
local reading = require('lib.reading')
local records = require('lib.records')
local request = require('lib.request')
local spans = require('lib.spans')
local transitions = require('lib.transitions')

local args = request.args
local now = require('lib.storage').now

return request.respond(function()
  local count, time = 0, args[4] > 0 and args[4] or now
  local from = reading.scan({ args[1] }, args[3], false, function(seq)
    local job = spans.find_stored(seq)
    if job.since + args[2] > time then return false end
    count = count + records.size_of(job)
    transitions.drop(job)
  end)
  return { count, from, time }
end)
