-- Reads one set, or a page of them.
-- Arguments: a name; or the previous name and a limit.
-- Result: { the sets, 1 if there are more }. A set is { name, state, 1 if cancelled, counts }, or 0 if it is unknown.
local features = require('lib.features')
local reading = require('lib.reading')
local request = require('lib.request')

local args = request.args

return request.respond(function()
  local found, has_more = { args[1] }, 0
  if args[2] then
    found, has_more = reading.list_names('S', args[1], args[2])
  end
  for at, name in ipairs(found) do
    found[at] = features.sets.describe(name)
  end
  return { found, has_more }
end)
