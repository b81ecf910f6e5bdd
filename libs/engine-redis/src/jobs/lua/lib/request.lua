-- The frame of every script except the append.
--
-- ARGV[3] names the script. ARGV[4] and ARGV[5] are absent at first. A script returns
--   its result, as a MessagePack value;
--   0 if the store does not own the partition; or
--   { seq, time } if it must first index or advance more than one step allows. The caller repeats it with these as
--   ARGV[4] and ARGV[5], so that later entries and due times cannot keep it waiting.
local events = require('lib.events')
local partition = require('lib.partition')
local steps = require('lib.steps')
local storage = require('lib.storage')

local now = storage.now
local state = partition.state

local args = cmsgpack.unpack(ARGV[1])

-- With `is_timeless`, leases whose time is over stay until another request ends them. `first` is a timeless
-- request that comes before this one. It must be safe to repeat.
local function respond(handle, is_timeless, first)
  if not partition.open() then return 0 end
  local until_seq, until_time = partition.last_seq, now
  if ARGV[4] then
    until_seq, until_time = math.min(ARGV[4], until_seq), math.min(ARGV[5], until_time)
  end
  if not (is_timeless or first) then steps.advance() end
  steps.catch_up()
  if first and state.cursor >= until_seq then
    first()
    steps.advance()
  end
  local is_behind = state.cursor < until_seq
    or not is_timeless and math.min(state.wake_at, state.forget_at) <= until_time
  local reply = is_behind and { until_seq, until_time } or cmsgpack.pack(handle())
  steps.commit()
  steps.forget_finished()
  local message = events.take_wake_message()
  -- Idle workers also check periodically, so a request need not fail without this.
  if message then redis.pcall('PUBLISH', storage.index_key, message) end
  return reply
end

return { args = args, respond = respond }
