-- Turns the partition into a plain one, unless its records no longer tell the whole state.
-- Arguments: 1 to only check; 1 to require a drained partition without workers instead, whose group then continues at
-- the end of the log.
-- Result: 1 if that is possible, else 0.
local constants = require('constants')
local ownership = require('lib.ownership')
local partition = require('lib.partition')
local request = require('lib.request')
local states = require('lib.states')
local storage = require('lib.storage')

local args = request.args
local state = partition.state

local keeps_group = args[2] == 1

local function is_drained()
  for _, job_state in ipairs({ states.DELAYED, states.WAITING, states.RUNNING, states.RETRYING }) do
    if state.counts[job_state] > 0 then return false end
  end
  if state.extension and state.extension.internal_jobs > 0 then return false end
  return redis.call('ZCOUNT', storage.workers_key, '(' .. storage.text(storage.now), '+inf') == 0
end

local is_possible
local reply = request.respond(function()
  if keeps_group then
    is_possible = is_drained()
  else
    is_possible = not state.is_touched
  end
  return is_possible and 1 or 0
end, true)
if is_possible and args[1] ~= 1 then
  storage.write('SET', storage.state_key, partition.DISOWNED)
  storage.write('UNLINK', storage.lock_key, storage.records_key, storage.index_key, storage.workers_key)
  storage.write('HSET', storage.records_key, constants.STATE_COPY, partition.DISOWNED)
  local group, seq = ownership.workers_group(), storage.text(state.cursor)
  if not keeps_group then storage.write('SREM', storage.groups_key, group) end
  if redis.call('EXISTS', storage.log_key) == 1 then
    storage.write('XGROUP', 'DESTROY', storage.log_key, group)
    if keeps_group then
      storage.write('XGROUP', 'CREATE', storage.log_key, group, seq .. '-18446744073709551615', 'ENTRIESREAD', seq)
    end
  end
  storage.write('PUBLISH', storage.log_key, '')
  storage.flush()
end
return reply
