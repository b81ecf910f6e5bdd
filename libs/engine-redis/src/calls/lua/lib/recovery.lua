-- The frames about requests that do not simply run and get their reply.
local dispatch = require('lib.dispatch')
local kinds = require('kinds')
local limits = require('limits')
local outbox = require('lib.outbox')
local requests = require('lib.requests')
local responders = require('lib.responders')
local state = require('lib.state')

local recovery = {}

function recovery.find(session, id, remaining)
  local known = requests.get(id)
  if known then
    known.caller = session
    return requests.save(known)
  end
  local request = requests.create(id, session, remaining)
  if requests.is_full() then return requests.refuse(request, 'lost') end
  requests.orphan(request, math.max(limits.REATTACH_MS, math.min(limits.FIND_MS, remaining / 2)))
  for _, responder in ipairs(state.router.responders) do
    if not responder.gone_at then outbox.send(responder.session, kinds.PROBE, id) end
  end
end

-- The responder has published its reply to the session `caller`. If the caller has reconnected since, it may have missed
-- the reply, and a probe makes the responder send it again.
function recovery.published(responder, id, caller)
  local request = requests.held_by(responder, id)
  if request then requests.finish(request) end
  dispatch.reply(responder, id)
  if request and request.caller ~= caller then recovery.find(request.caller, id, limits.FIND_MS) end
end

function recovery.claim(responder, id)
  local request = requests.get(id)
  if not request or request.state ~= 'orphaned' or (request.holder or responder.serial) ~= responder.serial then return end
  dispatch.assign(request, responder)
  responders.occupy(responder, id)
end

function recovery.cancel(id)
  local request = requests.get(id)
  if request then requests.finish(request) end
  for _, responder in ipairs(state.router.responders) do
    if responder.held > 0 and responders.slot_of(responder, id) then outbox.send(responder.session, kinds.ABORT, id) end
  end
end

function recovery.decline(responder, id, has_started)
  local request = requests.held_by(responder, id)
  if request then requests.refuse(request, has_started and 'lost' or 'returned') end
  dispatch.release(responder, id)
end

return recovery
