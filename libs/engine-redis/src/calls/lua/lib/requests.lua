-- The unanswered requests.
--
-- A request has: `id`; `state`, which is queued, running or orphaned; `caller`, a session; `timeout` and `deadline`;
-- `holder`, the serial of the responder that runs it or may claim it; `lost_at`, for an orphan; `key_hash`, if it
-- has a key; optionally `has_capacity`, from route.lua's arguments; and the fields that queue.lua describes.
local kinds = require('kinds')
local limits = require('limits')
local outbox = require('lib.outbox')
local state = require('lib.state')
local storage = require('lib.storage')

local requests = {}

function requests.create(id, caller, timeout)
  return { id = id, caller = caller, timeout = timeout, deadline = state.now + timeout }
end

function requests.get(id)
  local packed = storage.get('q' .. id)
  return packed and cmsgpack.unpack(packed) or nil
end

function requests.save(request) storage.set('q' .. request.id, cmsgpack.pack(request)) end

-- Only the responder that holds a request can end it.
function requests.held_by(responder, id)
  local request = requests.get(id)
  if request and request.holder == responder.serial then return request end
end

function requests.is_full() return state.router.queued + state.router.orphans >= limits.WAITING_MAX end

local function orphan_member(request) return struct.pack('>c0dc0', 'o', request.lost_at, request.id) end

-- Takes a request out of the queue or the orphans. The caller gives it a new state.
function requests.stop_waiting(request)
  if request.state == 'queued' then
    require('lib.queue').remove(request)
  elseif request.state == 'orphaned' then
    storage.remove_member(orphan_member(request))
    state.router.orphans = state.router.orphans - 1
    request.lost_at = nil
  end
end

-- An orphan may be running, but the router does not know where.
function requests.orphan(request, grace)
  requests.stop_waiting(request)
  request.state, request.lost_at = 'orphaned', state.now + grace
  storage.add_member(orphan_member(request))
  state.router.orphans = state.router.orphans + 1
  requests.save(request)
end

function requests.finish(request)
  requests.stop_waiting(request)
  storage.set('q' .. request.id, false)
end

function requests.refuse(request, reason)
  requests.finish(request)
  outbox.send(request.caller, kinds.REFUSED, request.id, 0, 0, reason)
end

return requests
