-- What a step announces through pub/sub. Each message is a MessagePack array, and none has a payload.
--   the channel `index`     '!', then the ms until `wake_at`, and the kinds of the jobs that became ready.
--                           An append sends this on the channel `log` instead.
--   the channel `records`   the id and seq of each awaited job that has finished, or the id and 0 if a watched job
--                           has changed
--   a worker's channel      the key `log`, then the tokens of its revoked leases
local pending = require('lib.pending')
local storage = require('lib.storage')

local now = storage.now
local state = require('lib.partition').state

local MAX_WAIT_MS = 86400000

local wakes_earlier = false

local function wake_in_ms() return math.min(math.max(0, state.wake_at - now), MAX_WAIT_MS) end

local function wake_at(time)
  if time < state.wake_at then
    state.wake_at, wakes_earlier = time, true
  end
end

-- Returns the message for idle workers, or nil if they have nothing to do.
local function take_wake_message()
  if not wakes_earlier and not next(pending.ready_lanes) then return nil end
  local message = { wake_in_ms() }
  for lane in pairs(pending.ready_lanes) do
    message[#message + 1] = string.sub(lane, 4)
  end
  pending.ready_lanes, wakes_earlier = {}, false
  return '!' .. cmsgpack.pack(message)
end

local function write_events()
  if #pending.job_events > 0 then storage.write('PUBLISH', storage.records_key, cmsgpack.pack(pending.job_events)) end
  for worker, tokens in pairs(pending.revoked_tokens) do
    storage.write('PUBLISH', worker, cmsgpack.pack({ storage.log_key, tokens }))
  end
  pending.job_events, pending.revoked_tokens = {}, {}
end

return {
  wake_in_ms = wake_in_ms,
  wake_at = wake_at,
  take_wake_message = take_wake_message,
  write_events = write_events,
}
