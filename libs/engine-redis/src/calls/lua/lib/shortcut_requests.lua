-- The part of shortcut.lua that starts requests. It follows `dispatch.request`.
local input = require('lib.input')
local limits = require('limits')
local records = require('lib.running_records')

-- Returns the session that gets each request. Returns nil, and writes nothing, unless each is new and finds a free slot.
local function start(router, batch)
  local count, fields, stored = batch.count, batch.fields, batch.stored
  local has_capacity = input.values[input.first + 1] == 1
  -- A responder's limit holds for one call. The sender's holds for all of its calls together.
  if batch.is_large and not has_capacity then return nil end
  local held_max = batch.is_large and limits.UNREAD_FRAMES_MAX or math.huge
  local values, now, all = input.values, router.now, router.responders
  local rotation, sequence = router.rotation, router.sequence
  local receivers, writes, slot_fields, slot_prefixes, heads, were_idle = {}, {}, {}, {}, {}, true
  for index = 1, count do
    if stored[index] then return nil end
    local at = input.first + 2 + (index - 1) * limits.FRAME_VALUES
    local id, remaining, key_hash = values[at + 1], values[at + 2], values[at + 5]
    local best
    if key_hash == '' then
      local previous = rotation
      for step = 1, #all do
        local position = (previous + step) % #all
        local each = all[position + 1]
        if (not best or each.held < best.held) and each.state == 'active' and each.held - each.borrowing < each.slots then
          best, rotation = each, position
        end
      end
    else
      best = require('lib.key_owner').among(all, key_hash)
    end
    if not best or best.state ~= 'active' or best.held - best.borrowing >= best.slots then return nil end
    if not slot_prefixes[best] then
      slot_prefixes[best] = struct.pack('>c0d', 'h', best.serial)
      heads[best] = records.head_of(input.session, best.serial, has_capacity)
      were_idle = were_idle and best.held == 0
    end
    local deadline, slot_field = now + remaining, slot_prefixes[best] .. id
    sequence, best.held = sequence + 1, best.held + 1
    if deadline > best.busy_until then best.busy_until = deadline end
    if best.held > held_max then return nil end
    receivers[index], slot_fields[index] = best.session, slot_field
    writes[4 * index - 3] = fields[index]
    writes[4 * index - 2] = records.record_of(heads[best], id, remaining, deadline, key_hash)
    writes[4 * index - 1] = slot_field
    writes[4 * index] = struct.pack('>BdBd', 203, sequence, 203, now) -- Two MessagePack doubles.
  end
  -- A responder may still run an earlier try of a request.
  if not were_idle then
    local slots = redis.call('HMGET', KEYS[1], unpack(slot_fields))
    for index = 1, count do
      if slots[index] then return nil end
    end
  end
  router.rotation, router.sequence = rotation, sequence
  -- A full Redis rejects this write.
  if type(redis.pcall('HSET', KEYS[1], 'r', cmsgpack.pack(router), unpack(writes))) == 'table' then return nil end
  return receivers
end

return { start = start }
