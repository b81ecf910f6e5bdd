-- What a step announces through pub/sub. Each message is a MessagePack array, and none has a payload.
--   the channel `index`     '!', then the ms until `wake_at`, and the kinds of the jobs that became ready.
--                           An append sends this on the channel `log` instead.
--   the channel `records`   the id and seq of each awaited job that has finished, or the id and 0 if a watched job
--                           has changed
--   a worker's channel      the key `log`, then the tokens of its revoked leases
local MAX_WAIT_MS = 86400000

local ready_lanes, wakes_earlier, finished_events, revoked_tokens = {}, false, {}, {}

local function wake_in_ms() return min(max(0, state.wake_at - now), MAX_WAIT_MS) end

local function wake_at(time)
  if time < state.wake_at then state.wake_at, wakes_earlier = time, true end
end

-- Returns the message for idle workers, or nil if they have nothing to do.
local function take_wake_message()
  if not wakes_earlier and not next(ready_lanes) then return nil end
  local message = { wake_in_ms() }
  for lane in pairs(ready_lanes) do message[#message + 1] = sub(lane, 4) end
  ready_lanes, wakes_earlier = {}, false
  return '!' .. cmsgpack.pack(message)
end

local function write_events()
  if #finished_events > 0 then write('PUBLISH', records_key, cmsgpack.pack(finished_events)) end
  for worker, tokens in pairs(revoked_tokens) do write('PUBLISH', worker, cmsgpack.pack({ log_key, tokens })) end
  finished_events, revoked_tokens = {}, {}
end
