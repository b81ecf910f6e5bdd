/**
 * A read-only Lua function that finds the offset of the oldest unfinished job in the lease index of a partition, whose keys
 * start with `base`. The group's stored position is rounded down to a block of offsets. It returns nil if there are too
 * many claims and keys to search.
 */
export const FIRST_UNFINISHED_LUA = `
local function first_unfinished(base, group)
  local MAX_ITEMS = 500
  local function key(name) return base .. name .. ':' .. group end
  if redis.call('LLEN', key('ready')) + redis.call('ZCARD', key('delayed')) + redis.call('HLEN', key('claims')) > MAX_ITEMS then
    return nil
  end
  local lowest = tonumber(redis.call('HGET', key('lease'), 'cursor')) + 1
  local function first_of(item)
    if string.sub(item, 1, 1) == 'r' then return (struct.unpack('<d', item, 2)) end
    local stored = redis.call('HGET', key('queues'), item)
    if not stored then return lowest end
    if #stored == 8 then return (struct.unpack('<d', stored)) end
    local _, first_page, next_page, seqs, tail_at = struct.unpack('<I4I4I4I4c0', stored)
    if seqs == '' then
      seqs = first_page < next_page and redis.call('HGET', key('queues'), first_page .. item) or string.sub(stored, tail_at)
    end
    return seqs == '' and lowest or (struct.unpack('<d', seqs))
  end
  for _, item in ipairs(redis.call('LRANGE', key('ready'), '0', '-1')) do lowest = math.min(lowest, first_of(item)) end
  for _, item in ipairs(redis.call('ZRANGE', key('delayed'), '0', '-1')) do lowest = math.min(lowest, first_of(item)) end
  for _, claim in ipairs(redis.call('HVALS', key('claims'))) do
    for seq, name in pairs(cmsgpack.unpack(claim)) do
      lowest = math.min(lowest, seq, name == '' and seq or first_of(name))
    end
  end
  return lowest - 1
end
`;
