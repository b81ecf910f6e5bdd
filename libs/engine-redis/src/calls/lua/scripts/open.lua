-- Starts a session, whose channels the process has subscribed to, and creates the router if necessary.
--
-- Arguments: 1 if the process had a session before; 1 to discard the router, because a script has failed halfway.
-- Returns 1, or 0 if the session has no subscription on this server.
local input = require('lib.input')
local outbox = require('lib.outbox')
local sessions = require('lib.sessions')
local state = require('lib.state')
local storage = require('lib.storage')

local is_resumed, is_damaged = input.values[input.first] == 1, input.values[input.first + 1] == 1

-- Subscriptions survive neither a restart nor a failover. Without any, the keys may therefore be an earlier state, whose
-- queue holds requests that have since run or been refused.
local function continue_router()
  local processes, names = sessions.list()
  local connected, is_current = outbox.are_connected(names), false
  for at = 1, #names do
    is_current = is_current or connected[at]
  end
  if not is_current then return false end
  for at, process in ipairs(processes) do
    if not connected[at] or process == input.process then sessions.close(process, names[at]) end
  end
  return true
end

local function create_router()
  -- After an outage, the absence counts from now, because responders are reconnecting too.
  local earlier = not is_resumed and state.router
  local absent_for = earlier and #earlier.responders == 0 and state.now - earlier.absent_since
  storage.clear()
  state.create()
  if absent_for then state.router.absent_since = state.now - absent_for end
  -- Idle responders would not notice that the keys had expired or were deleted.
  outbox.ping()
end

if not outbox.are_connected({ input.session })[1] then return 0 end
if is_damaged or not state.load() or not continue_router() then create_router() end
sessions.add(input.process, input.session)
outbox.commit()
return 1
