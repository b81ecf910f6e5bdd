-- The frame of every script except the append.
--
-- ARGV[3] and ARGV[4] are absent at first. A script returns
--   its result, as a MessagePack value;
--   0 if the store does not own the partition;
--   1 or 2 from a lean script if the full one is needed: for this request, or from now on; or
--   { seq, time } if it must first index or advance more than one step allows. The caller repeats it with these as
--   ARGV[3] and ARGV[4], so that later entries and due times cannot keep it waiting.
local args = cmsgpack.unpack(ARGV[1])

-- With `is_timeless`, leases whose time is over stay until another request ends them.
local function respond(handle, is_timeless)
  local is_loaded = load_state()
  if IS_LEAN and not is_loaded then return state and state.extension and 2 or 1 end
  if not is_loaded then return 0 end
  local until_seq, until_time = min(tonumber(ARGV[3]) or last_seq, last_seq), min(tonumber(ARGV[4]) or now, now)
  if not is_timeless then advance() end
  if IS_FULL then catch_up() end
  local is_behind = state.cursor < until_seq or not is_timeless and min(state.wake_at, state.forget_at) <= until_time
  local reply = is_behind and { until_seq, until_time } or cmsgpack.pack(handle())
  commit()
  forget_finished()
  local message = take_wake_message()
  -- Idle workers also check periodically, so a request need not fail without this.
  if message then redis.pcall('PUBLISH', index_key, message) end
  return reply
end
