-- The part of shortcut.lua that finishes requests. It follows `dispatch.reply` and `recovery.published`.
local input = require('lib.input')
local limits = require('limits')
local records = require('lib.running_records')

-- Returns the session that gets each reply. Returns nil, and writes nothing, unless each has a caller and was started in
-- one of the sender's own slots.
local function finish(router, batch, sender)
  local count, fields, stored, receivers = batch.count, batch.fields, batch.stored, {}
  local values, first_frame, now = input.values, input.first + 2, router.now
  local slot_prefix, removed, samples = struct.pack('>c0d', 'h', sender.serial), {}, { router.samples }
  for index = 1, count do
    if not stored[index] then return nil end
    removed[index] = slot_prefix .. values[first_frame + (index - 1) * limits.FRAME_VALUES + 1]
  end
  local slots = redis.call('HMGET', KEYS[1], unpack(removed))
  -- Only the fields of its head are used, so `request` also stands for the following ones with the same head.
  local request, head
  for index = 1, count do
    if not head or not records.has_head(stored[index], head) then
      request = cmsgpack.unpack(stored[index])
      head = index < count and records.head_of(request.caller, request.holder, request.has_capacity == true)
    end
    if request.holder ~= sender.serial or not slots[index] then return nil end
    local _, started_at, lender = cmsgpack.unpack(slots[index])
    if lender or not started_at then return nil end
    if batch.is_large and not request.has_capacity then return nil end
    local at = first_frame + (index - 1) * limits.FRAME_VALUES
    if values[at] == 'published' and values[at + 4] ~= request.caller then return nil end
    receivers[index] = request.caller
    samples[index + 1] = struct.pack('>d', now - started_at)
    removed[count + index] = fields[index]
  end
  sender.held = sender.held - count
  if batch.bytes >= count * limits.DIRECT_FROM_BYTES then sender.wants_callers = true end
  router.samples = string.sub(table.concat(samples), -limits.SAMPLE_BYTES)
  router.runs, router.ran_at = (router.runs or 0) + count, now
  -- After a deletion, even a full Redis accepts the script's writes.
  redis.call('HDEL', KEYS[1], unpack(removed))
  redis.call('HSET', KEYS[1], 'r', cmsgpack.pack(router))
  return receivers
end

return { finish = finish }
