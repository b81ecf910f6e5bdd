-- Writes and recognizes the records of running requests for the shortcut, at a fraction of the cost of cmsgpack.
--
-- A record is the MessagePack map that requests.lua describes. Its head, which follows the first byte, has the four
-- fields that the requests of a batch share.

local function head_of(caller, holder, has_capacity)
  return string.sub(cmsgpack.pack({ caller = caller, state = 'running', holder = holder, has_capacity = has_capacity }), 2)
end

-- Each name stands between a byte with its length and the type of its value: 219 for a string, and 203 for a double.
local function record_of(head, id, timeout, deadline, key_hash)
  local format, map = '>Bc0c0I4c0c0dc0d', 0x87
  if key_hash ~= '' then
    format, map = '>Bc0c0I4c0c0dc0dc0d', 0x88
  end
  return struct.pack(
    format, map, head,
    '\162id\219', #id, id,
    '\167timeout\203', timeout,
    '\168deadline\203', deadline,
    '\168key_hash\203', key_hash
  )
end

local function has_head(record, head) return string.sub(record, 2, #head + 1) == head end

return { head_of = head_of, record_of = record_of, has_head = has_head }
