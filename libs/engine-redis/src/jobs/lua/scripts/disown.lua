-- Turns the partition into a plain one, unless its records no longer tell the whole state.
-- Arguments: 1 to only check. Result: 1 if that is possible, else 0.
local ownership = require('lib.ownership')
local partition = require('lib.partition')
local request = require('lib.request')
local storage = require('lib.storage')

local args = request.args
local state = partition.state

local is_possible
local reply = request.respond(function()
  is_possible = not state.is_touched
  return is_possible and 1 or 0
end, true)
if is_possible and args[1] ~= 1 then
  storage.write('SET', storage.state_key, partition.DISOWNED)
  storage.write('UNLINK', storage.lock_key, storage.records_key, storage.index_key, storage.workers_key)
  storage.write('SREM', storage.groups_key, ownership.workers_group())
  if redis.call('EXISTS', storage.log_key) == 1 then
    storage.write('XGROUP', 'DESTROY', storage.log_key, ownership.workers_group())
  end
  storage.write('PUBLISH', storage.log_key, '')
  storage.flush()
end
return reply
