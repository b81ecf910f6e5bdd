-- Counts the jobs of a kind, tenant or set, as far as one step reaches.
-- Arguments: the kind, tenant and set, each 0 for all; the first seq; the last seq, or 0 in the first step.
-- Result: { the count of each state, the seq to continue from or 0, the last seq }.
local reading = require('lib.reading')
local request = require('lib.request')
local spans = require('lib.spans')

local state = require('lib.partition').state

local kind, tenant, set, first, last = unpack(request.args)

return request.respond(function()
  -- Jobs that arrive meanwhile cannot prolong the count.
  if last == 0 then last = state.cursor end
  local counts = { 0, 0, 0, 0, 0, 0, 0 }
  local from = reading.scan({ 1, 2, 3, 4, 5, 6, 7 }, first, false, function(seq)
    local job = spans.find_stored(seq)
    if reading.is_in_scope(job, kind, tenant, set) then counts[job.state] = counts[job.state] + 1 end
  end)
  return { counts, from <= last and from or 0, last }
end)
