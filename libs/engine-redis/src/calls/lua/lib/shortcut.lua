-- Routes a single request or reply while nothing waits, with the same effects as the other modules. Redis would load
-- those again for each script, which costs more than the routing itself. It writes nothing until it is sure to succeed.
local limits = require('limits')

local state_key = KEYS[1]
-- See input.lua and route.lua. `more` is the start of a second frame.
local channel, sharded, process, session, _, kind, id, remaining, flag, _, key_hash, body, more =
  unpack(require('lib.input').values, 1, 13)

-- Whether every responder is connected, and liveness.lua and timers.lua have nothing to do.
local function is_calm(router, now)
  if router.queued + router.orphans > 0 or router.keys_held_until or now < router.now or now >= router.renew_at then
    return false
  end
  local channels = { channel .. session, nil }
  for at = 1, #router.responders do
    local each = router.responders[at]
    local is_ping_due = each.held > 0 and each.session ~= session and now - each.heard_at >= limits.PING_MS
    if each.gone_at or each.pinged_at or is_ping_due or at > 1000 then return false end
    if each.session ~= session then channels[#channels + 1] = channel .. each.session end
  end
  local counts = redis.call('PUBSUB', sharded == 1 and 'SHARDNUMSUB' or 'NUMSUB', unpack(channels))
  for at = 2, #counts, 2 do
    if counts[at] == 0 then return false end
  end
  return true
end

-- Each of the next two returns the session and the frame to publish, or nothing if it does not apply.
local function request(router, now)
  local all, best, best_at = router.responders, nil, nil
  for step = 1, #all do
    local at = (router.rotation + step) % #all
    local each = all[at + 1]
    if each.state == 'active' and each.held - each.borrowing < each.slots and (not best or each.held < best.held) then
      best, best_at = each, at
    end
  end
  local slot_field = best and struct.pack('>c0dc0', 'h', best.serial, id)
  if not best or redis.call('HGET', state_key, slot_field) then return end
  local deadline = now + remaining
  router.rotation, router.sequence = best_at, router.sequence + 1
  best.held, best.busy_until = best.held + 1, math.max(best.busy_until, deadline)
  local record = { id = id, caller = session, timeout = remaining, deadline = deadline, state = 'running', holder = best.serial }
  local records = { 'q' .. id, cmsgpack.pack(record), slot_field, cmsgpack.pack(router.sequence, now) }
  -- A full Redis rejects this write, and the other modules take over.
  if type(redis.pcall('HSET', state_key, 'r', cmsgpack.pack(router), unpack(records))) == 'table' then return end
  return best.session, struct.pack('>BBdI4c0I4c0', require('kinds').DELIVER, 0, remaining, #id, id, #body, body)
end

local function reply(router, now, sender, record)
  if record.holder ~= sender.serial then return end
  local slot_field = struct.pack('>c0dc0', 'h', sender.serial, id)
  local _, started_at, lender = cmsgpack.unpack(redis.call('HGET', state_key, slot_field))
  if lender or not started_at then return end
  sender.held = sender.held - 1
  router.samples = string.sub(router.samples .. struct.pack('>d', now - started_at), -limits.SAMPLE_BYTES)
  router.runs, router.ran_at = (router.runs or 0) + 1, now
  redis.call('HDEL', state_key, 'q' .. id, slot_field)
  redis.call('HSET', state_key, 'r', cmsgpack.pack(router))
  return record.caller, struct.pack('>BBdI4c0I4c0', require('kinds').REPLY, flag, 0, #id, id, #body, body)
end

-- Returns whether it has routed the frame.
local function route()
  if more or (kind ~= 'request' and kind ~= 'reply') or key_hash ~= '' or #body > limits.INLINE_BYTES_MAX then return false end
  local packed, current, record = unpack(redis.call('HMGET', state_key, 'r', 'p' .. process, 'q' .. id))
  local publish = sharded == 1 and 'SPUBLISH' or 'PUBLISH'
  if not packed or current ~= session or not redis.acl_check_cmd(publish, channel .. session, '') then return false end
  local router, time = cmsgpack.unpack(packed), redis.call('TIME')
  local now = (tonumber(ARGV[3]) or time[1] * 1000 + time[2] / 1000) + router.clock_offset
  if not is_calm(router, now) then return false end
  router.now = now
  if now >= router.tick_at then router.tick_at = now + limits.TICK_MS end
  local sender, receiver, frame
  for _, each in ipairs(router.responders) do
    if each.session == session then
      sender, each.heard_at = each, now
    end
  end
  if kind == 'request' and not record then receiver, frame = request(router, now) end
  if kind == 'reply' and record and sender then receiver, frame = reply(router, now, sender, cmsgpack.unpack(record)) end
  if receiver then redis.call(publish, channel .. receiver, frame) end
  return receiver ~= nil
end

return { route = route }
