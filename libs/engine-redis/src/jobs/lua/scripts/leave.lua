-- Removes a worker. Its leases stay for its grace period.
-- Arguments: worker. Result: 1.
local idle_workers = require('lib.idle_workers')
local pending = require('lib.pending')
local presence = require('lib.presence')
local request = require('lib.request')
local storage = require('lib.storage')

local args = request.args

return request.respond(function()
  pending.fields['w' .. args[1]] = false
  storage.write('ZREM', storage.workers_key, args[1])
  idle_workers.remove(args[1])
  if not presence.has_leases() then presence.workers[args[1] .. '~'] = nil end
  return 1
end, true)
