-- What a step announces through pub/sub. Each message is a MessagePack array, and none has a payload.
--   the channel `index`     '!', then the ms until `wake_at`, and the kinds of the jobs that became ready.
--                           If workers are idle, two more values follow: 1 if no other kind has ready jobs, and the
--                           first idle workers. The first of them claims, and all of them watch for its crash.
--                           An append sends this on the channel `log` instead.
--   the channel `records`   the id and seq of each awaited job that has finished, or the id and 0 if a watched job
--                           has changed
--   a worker's channel      the key `log`, then the tokens of its revoked leases
local idle_workers = require('lib.idle_workers')
local pending = require('lib.pending')
local storage = require('lib.storage')

local now = storage.now
local state = require('lib.partition').state

local MAX_WAIT_MS = 86400000

local wakes_earlier, has_claimed = false, false

local function wake_in_ms() return math.min(math.max(0, state.wake_at - now), MAX_WAIT_MS) end

local function wake_at(time)
  if time < state.wake_at then
    state.wake_at, wakes_earlier = time, true
  end
end

-- Makes the next message state what a claim has left for the idle workers.
local function report_claim() has_claimed = true end

-- Returns the message for idle workers, or nil if they have nothing to do. Call it after the commit.
local function take_wake_message()
  local has_news = wakes_earlier or next(pending.ready_lanes)
  if not (has_news or has_claimed) then return nil end
  local workers = idle_workers.first()
  if not has_news and not workers[1] then return nil end
  local kinds, is_complete = {}, false
  if has_claimed and workers[1] then
    kinds = require('lib.ready_kinds').list()
    is_complete = #kinds < storage.STEP_JOBS
  end
  for lane in pairs(is_complete and {} or pending.ready_lanes) do
    kinds[#kinds + 1] = string.sub(lane, 4)
  end
  pending.ready_lanes, wakes_earlier, has_claimed = {}, false, false
  if kinds[1] and workers[1] then idle_workers.remove(workers[1]) end
  table.insert(kinds, 1, wake_in_ms())
  return '!' .. cmsgpack.pack(kinds) .. (workers[1] and cmsgpack.pack(is_complete and 1 or 0, workers) or '')
end

local function write_events()
  if not (pending.job_events[1] or next(pending.revoked_tokens)) then return end
  if #pending.job_events > 0 then storage.write('PUBLISH', storage.records_key, cmsgpack.pack(pending.job_events)) end
  for worker, tokens in pairs(pending.revoked_tokens) do
    storage.write('PUBLISH', worker, cmsgpack.pack({ storage.log_key, tokens }))
  end
  pending.job_events, pending.revoked_tokens = {}, {}
end

return {
  wake_in_ms = wake_in_ms,
  wake_at = wake_at,
  report_claim = report_claim,
  take_wake_message = take_wake_message,
  write_events = write_events,
}
