-- The responders of a call, the requests in their slots, and the choice among them.
--
-- A responder has: `serial`, unique in this router; `process`; `session`; `hash`; `slots`; `state`; `held` and
-- `borrowing`, which count requests; `gone_at`, while it is disconnected; `wants_callers`, once it has sent large
-- replies; and the fields that liveness.lua describes.
local state = require('lib.state')
local storage = require('lib.storage')

local responders = {}

function responders.with(field, value)
  for _, responder in ipairs(state.router.responders) do
    if responder[field] == value then return responder end
  end
end

-- The responder that is attached in this session.
function responders.of(session)
  local responder = responders.with('session', session)
  if responder and not responder.gone_at then return responder end
end

function responders.is_serving(responder)
  return responder.state == 'active' and not responder.gone_at and not responder.is_silent
end

function responders.has_free_slot(responder)
  return responder.held - responder.borrowing < responder.slots and responders.is_serving(responder)
end

-- The one with a free slot and the fewest running requests, so a frozen one stops being chosen. Equals rotate.
function responders.least_busy()
  local router = state.router
  local all, best, best_at = router.responders, nil, nil
  for step = 1, #all do
    local at = (router.rotation + step) % #all
    local each = all[at + 1]
    if (not best or each.held < best.held) and responders.has_free_slot(each) then
      best, best_at = each, at
    end
  end
  if best then router.rotation = best_at end
  return best
end

function responders.owner_of(key_hash) return require('lib.key_owner').among(state.router.responders, key_hash) end

function responders.slot_field(responder, id) return struct.pack('>c0dc0', 'h', responder.serial, id) end

-- Returns `{ order, started_at, lender }` if the request is in one of the responder's slots.
function responders.slot_of(responder, id)
  local packed = storage.get(responders.slot_field(responder, id))
  if not packed then return nil end
  local order, started_at, lender = cmsgpack.unpack(packed)
  return { order = order, started_at = started_at, lender = lender }
end

-- A request stays in its slot until the responder ends it. Returns false if it is there already.
function responders.occupy(responder, id, started_at, lender)
  local field = responders.slot_field(responder, id)
  if storage.get(field) then return false end
  storage.set(field, cmsgpack.pack(state.next_number(), started_at, lender))
  responder.held = responder.held + 1
  if lender then responder.borrowing = responder.borrowing + 1 end
  return true
end

function responders.vacate(responder, id, slot)
  storage.set(responders.slot_field(responder, id), false)
  responder.held = responder.held - 1
  if slot.lender then responder.borrowing = responder.borrowing - 1 end
end

return responders
