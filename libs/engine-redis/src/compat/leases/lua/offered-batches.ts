/**
 * The Lua functions for the batches that a claiming member already has: see `PushedJobs`. Such a batch stands in for the
 * stream entries of its jobs, and has the `keys` and the average `bytes` of those.
 */
export const OFFERED_BATCHES_LUA = `
local BATCH_VALUES = 5
local offer, verified = ARGV[7] ~= '' and cmsgpack.unpack(ARGV[7]) or {}, {}

-- Returns false unless the stream has the batch. An entry's id includes its time, so it differs after a loss of data.
local function verify(at)
  local first, count, time, bytes, keys = unpack(offer, at, at + BATCH_VALUES - 1)
  local id = text(first) .. '-' .. text(time)
  if #redis.call('XRANGE', log, id, id) == 0 then return false end
  return { first = first, last = first + count - 1, time = time, bytes = bytes / count,
    keys = keys ~= '' and cmsgpack.unpack(keys) }
end

-- Returns the batch that contains a seq. Without one, it returns false and the first seq of the next batch, if any.
local function batch_at(seq)
  for at = 1, #offer, BATCH_VALUES do
    if seq < offer[at] then return false, offer[at] end
    if seq < offer[at] + offer[at + 1] then
      if verified[at] == nil then verified[at] = verify(at) end
      if verified[at] then return verified[at] end
    end
  end
  return false
end

-- These two take a stream entry, or the batch that stands in for it.
local function key_of(entry, seq)
  if not entry.first then return entry[2][3] == 'key' and entry[2][4] end
  local key = entry.keys and entry.keys[seq - entry.first + 1]
  return key ~= 0 and key
end
local function bytes_of(entry) return entry.bytes or #entry[2][2] + #entry[2][4] end
`;
