-- The current session of each process. The router accepts frames from no other.
local attachment = require('lib.attachment')
local outbox = require('lib.outbox')
local responders = require('lib.responders')
local storage = require('lib.storage')

local sessions = {}

-- Returns the processes, and their sessions.
function sessions.list()
  local processes, names = {}, {}
  for at, member in ipairs(storage.members_with('p')) do
    processes[at], names[at] = string.sub(member, 2), storage.get(member) or ''
  end
  return processes, names
end

function sessions.add(process, session)
  storage.set('p' .. process, session)
  storage.add_member('p' .. process)
end

-- The requests that it sent stay, because their caller may come back to find them.
function sessions.close(process, session)
  if storage.get('p' .. process) == session then
    storage.set('p' .. process, false)
    storage.remove_member('p' .. process)
  end
  for _, member in ipairs(storage.members_with('m' .. session .. '\0')) do
    outbox.discard(session, string.sub(member, #session + 3))
  end
  local responder = responders.of(session)
  if responder then attachment.disconnect(responder) end
end

return sessions
