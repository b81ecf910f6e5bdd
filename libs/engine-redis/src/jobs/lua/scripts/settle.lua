-- Ends leases.
-- Arguments: the settlements, as in lib/settling.lua. Result: 1.
local request = require('lib.request')
local settling = require('lib.settling')
local steps = require('lib.steps')

return request.respond(function()
  settling.settle(request.args)
  steps.forget_excess()
  return 1
end, true)
