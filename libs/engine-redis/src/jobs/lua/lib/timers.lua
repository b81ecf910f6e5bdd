-- Reads the members of the index that start with a time.
local storage = require('lib.storage')

local now = storage.now

-- Returns the first members with a prefix whose time has come.
local function due_members(prefix)
  local before = struct.pack('>c2d', '(' .. prefix, now + 1)
  return redis.call(
    'ZRANGEBYLEX',
    storage.index_key,
    '[' .. prefix,
    before,
    'LIMIT',
    '0',
    storage.text(storage.STEP_JOBS)
  )
end

local function first_time(prefix)
  local member = storage.first_members(prefix, 1)[1]
  return member and struct.unpack('>d', member, 2) or storage.NEVER
end

return { due_members = due_members, first_time = first_time }
