-- Takes the frames that were too large to publish.
--
-- Arguments: their name. Returns them, or nil if the session has ended.
local input = require('lib.input')
local outbox = require('lib.outbox')
local state = require('lib.state')
local storage = require('lib.storage')

local name = input.values[input.first]
-- Loading the router keeps the deletion out of the log.
if storage.get('p' .. input.process) ~= input.session or not state.load() then return false end
local message = storage.get('m' .. name)
outbox.discard(input.session, name)
storage.flush()
return message
