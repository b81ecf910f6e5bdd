-- Responders attach, lose their connections and leave.
local dispatch = require('lib.dispatch')
local kinds = require('kinds')
local limits = require('limits')
local outbox = require('lib.outbox')
local queue = require('lib.queue')
local requests = require('lib.requests')
local responders = require('lib.responders')
local state = require('lib.state')
local storage = require('lib.storage')

local attachment = {}

local function is_any_present()
  for _, each in ipairs(state.router.responders) do
    if each.state ~= 'leaving' then return true end
  end
  return false
end

function attachment.responders_changed()
  local router = state.router
  if not is_any_present() then
    router.absent_since = state.now
    return queue.each(function(id) requests.refuse(requests.get(id), 'absent') end)
  end
  router.absent_since = nil
  queue.reassign(dispatch.destination_for)
  for _, responder in ipairs(router.responders) do
    dispatch.fill(responder)
  end
end

-- Empties a responder's slots, oldest first, and passes each request that still has a caller to `abandon`.
local function release_all(responder, abandon)
  if responder.held == 0 then return end
  local prefix, ids, orders = responders.slot_field(responder, ''), {}, {}
  for at, field in ipairs(storage.fields_with(prefix)) do
    local id = string.sub(field, #prefix + 1)
    ids[at], orders[id] = id, responders.slot_of(responder, id).order
  end
  table.sort(ids, function(a, b) return orders[a] < orders[b] end)
  for _, id in ipairs(ids) do
    local request = requests.held_by(responder, id)
    if request then abandon(request) end
    dispatch.release(responder, id)
  end
end

-- The responder keeps its requests and keys for a moment, in which a live process reconnects.
function attachment.disconnect(responder)
  if responder.gone_at then return end
  responder.gone_at = state.now + limits.REATTACH_MS
  release_all(responder, function(request)
    -- Most of the remaining time is left for another responder.
    requests.orphan(request, math.min(limits.REATTACH_MS, (request.deadline - state.now) / 4))
  end)
end

function attachment.remove(responder)
  local others = {}
  for _, each in ipairs(state.router.responders) do
    if each ~= responder then others[#others + 1] = each end
  end
  state.router.responders = others
  responder.state = 'leaving'
  release_all(responder, function(request) requests.refuse(request, 'lost') end)
  attachment.responders_changed()
end

local function connect(process, session, frame)
  local router = state.router
  local responder = responders.with('process', process)
  if responder then attachment.disconnect(responder) end
  if frame.is_resumed and #router.responders == 0 then router.keys_held_until = state.now + limits.REATTACH_MS end
  -- From an earlier copy, open.lua would conclude that the call has had no responder since then.
  if #router.responders == 0 then storage.invalidate_copies() end
  if not responder then
    responder = { serial = state.next_number(), process = process, hash = frame.hash, held = 0, borrowing = 0, busy_until = 0 }
    router.responders[#router.responders + 1] = responder
  end
  responder.session, responder.heard_at = session, state.now
  responder.gone_at, responder.pinged_at, responder.is_silent = nil, nil, nil
  for _, id in ipairs(frame.running) do
    responders.occupy(responder, id)
  end
  return responder
end

local function probe_orphans(responder)
  for _, member in ipairs(storage.members_with('o')) do
    local orphan = requests.get(string.sub(member, 10))
    if (orphan.holder or responder.serial) == responder.serial then outbox.send(responder.session, kinds.PROBE, orphan.id) end
  end
end

function attachment.attach(process, session, frame)
  local attached = responders.of(session)
  local responder = attached or connect(process, session, frame)
  local has_same_keys = attached and (responder.state == 'leaving') == (frame.state == 'leaving')
  responder.slots, responder.state = frame.slots, frame.state
  outbox.send(session, kinds.ATTACHED, '')
  if has_same_keys then return dispatch.fill(responder) end
  if not attached then probe_orphans(responder) end
  attachment.responders_changed()
end

return attachment
