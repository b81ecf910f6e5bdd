-- The arguments of every script.
--
-- KEYS: state, index, and in a cluster a key that never exists.
-- ARGV: the name of the script; a MessagePack array; optionally the time in ms, or '' for Redis's clock; the prebuilt
-- messages of route.lua.
-- The array starts with the values below. Those from `first` on are the script's own.
local values = cmsgpack.unpack(ARGV[2])

return {
  -- The pub/sub channel that all sessions of the call subscribe to. Each also subscribes to this name plus its own.
  channel = values[1],
  is_sharded = values[2] == 1,
  process = values[3],
  -- Stands for one connection of the process. No name is used twice.
  session = values[4],
  values = values,
  first = 5,
  first_message = 4,
}
