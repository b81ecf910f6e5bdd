-- Registers the workers of a process, and finds out what they have to do.
-- Arguments: for how many ms they count as members, then the workers.
-- Result: { the ms until the next poll, the kinds with ready jobs, 1 if that list is incomplete, 1 if the log has entries
-- that no job needs, the channels of the workers whose subscriptions to check, 1 if it lacks entries that jobs need }.
local events = require('lib.events')
local idle_workers = require('lib.idle_workers')
local pending = require('lib.pending')
local presence = require('lib.presence')
local ready_kinds = require('lib.ready_kinds')
local request = require('lib.request')
local states = require('lib.states')
local storage = require('lib.storage')

local args = request.args
local now = storage.now
local state = require('lib.partition').state

return request.respond(function()
  local gone =
    redis.call('ZRANGEBYSCORE', storage.workers_key, '-inf', storage.text(now - args[1]), 'LIMIT', '0', '100')
  for _, worker in ipairs(gone) do
    pending.fields['w' .. worker] = false
    storage.write('ZREM', storage.workers_key, worker)
    idle_workers.remove(worker)
  end
  local members, kinds = {}, ready_kinds.list()
  for at = 2, #args do
    members[2 * at - 3], members[2 * at - 2] = storage.text(now + args[1]), args[at]
    presence.workers[args[at] .. '~'] = 0
  end
  storage.write_all('ZADD', storage.workers_key, members)
  local counts = state.counts
  local needed = counts[states.DELAYED]
    + counts[states.WAITING]
    + counts[states.RUNNING]
    + counts[states.RETRYING]
    + counts[states.FAILED]
  if state.extension then needed = needed + state.extension.internal_jobs end
  local has_leases, channels = presence.has_leases(), {}
  -- If processes have several workers, all watchers may be in one.
  local is_spare = has_leases and #args == 2 and idle_workers.is_spare(args[2])
  for channel, absent_since in pairs((has_leases or gone[1]) and presence.workers or {}) do
    table.insert(channels, channel)
    is_spare = is_spare and absent_since == 0
  end
  local poll_ms = math.min(events.wake_in_ms(), has_leases and not is_spare and presence.poll_ms or storage.NEVER)
  local unused, is_incomplete = redis.call('XLEN', storage.log_key) - needed, #kinds >= storage.STEP_JOBS
  return { poll_ms, kinds, is_incomplete and 1 or 0, unused > 0 and 1 or 0, channels, unused < 0 and 1 or 0 }
end)
