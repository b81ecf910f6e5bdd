-- Finds the responders that have crashed or stopped reacting. Nothing happens while a call is idle.
--
-- A crashed one has lost its subscription. One that is frozen or powered off keeps it, but does not answer a ping.
-- A responder has `heard_at`, the time of its last script; `pinged_at`, while a ping is unanswered; `is_silent`; and
-- `busy_until`, the latest deadline of the requests that it was given.
local limits = require('limits')
local outbox = require('lib.outbox')
local state = require('lib.state')

local liveness = {}

local function close(responder) require('lib.sessions').close(responder.process, responder.session) end

-- Returns false, and changes nothing, if the sender has no subscription on this server.
function liveness.check_connections(sender)
  local sessions, attached = { sender }, {}
  for _, responder in ipairs(state.router.responders) do
    if not responder.gone_at and responder.session ~= sender then
      attached[#attached + 1] = responder
      sessions[#sessions + 1] = responder.session
    end
  end
  local connected = outbox.are_connected(sessions)
  if not connected[1] then return false end
  for at, responder in ipairs(attached) do
    if not connected[at + 1] then close(responder) end
  end
  return true
end

function liveness.heard_from(responder)
  responder.heard_at, responder.pinged_at = state.now, nil
  if not responder.is_silent then return end
  responder.is_silent = nil
  require('lib.attachment').responders_changed()
end

local function check_silence(responder, silence_max)
  local now = state.now
  if not responder.pinged_at then
    if now - responder.heard_at < limits.PING_MS or responder.held + state.router.queued == 0 then return end
    responder.pinged_at = now
    return outbox.ping(responder.session)
  end
  if now - responder.pinged_at < silence_max then return end
  -- A silent responder keeps what it holds, but gets no further requests, and its keys move.
  if not responder.is_silent then
    responder.is_silent = true
    require('lib.attachment').responders_changed()
  end
  -- If it comes back, it answers the ping, learns that its session has ended, and attaches again.
  if now > responder.busy_until then close(responder) end
end

function liveness.check_silences(silence_max)
  for _, responder in ipairs(state.router.responders) do
    if not responder.gone_at then check_silence(responder, silence_max) end
  end
end

return liveness
