-- Removes a worker. Its leases stay until they end.
-- Arguments: worker. Result: 1.
local pending = require('lib.pending')
local request = require('lib.request')
local storage = require('lib.storage')

local args = request.args

return request.respond(function()
  pending.fields['w' .. args[1]] = false
  storage.write('ZREM', storage.workers_key, args[1])
  return 1
end, true)
