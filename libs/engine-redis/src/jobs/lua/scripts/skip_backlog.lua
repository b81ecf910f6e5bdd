-- Cancels the jobs that wait for a queue's first worker, as far as one step reaches. Any call continues that work, whose
-- last seq is in the field `skip_to` of the lock.
-- Arguments: none to only check, or the last seq to cancel if the partition is untouched.
-- Result: { the number of cancelled jobs (0 at the end), 1 if it is untouched and has no workers, the last seq }.
local reading = require('lib.reading')
local request = require('lib.request')
local spans = require('lib.spans')
local states = require('lib.states')
local storage = require('lib.storage')
local transitions = require('lib.transitions')

local args = request.args
local state = require('lib.partition').state

local function cancel_up_to(last)
  local count = 0
  reading.scan({ states.WAITING }, 0, false, function(seq)
    if seq > last then return true end
    transitions.finish(spans.get_job(seq), states.CANCELLED)
    count = count + 1
  end)
  return count
end

return request.respond(function()
  local last = tonumber(redis.call('HGET', storage.lock_key, 'skip_to'))
  if args[1] and not state.is_touched then
    last, state.is_touched = args[1], true
  end
  local count = last and cancel_up_to(last) or 0
  if count > 0 then
    storage.write('HSET', storage.lock_key, 'skip_to', storage.text(last))
  elseif last then
    storage.write('HDEL', storage.lock_key, 'skip_to')
  end
  local has_workers = redis.call('ZCOUNT', storage.workers_key, '(' .. storage.text(storage.now), '+inf') > 0
  return { count, (state.is_touched or has_workers) and 0 or 1, state.cursor }
end)
