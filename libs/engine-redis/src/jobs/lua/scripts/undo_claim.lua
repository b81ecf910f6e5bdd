-- Gives back the leases of a claim whose response was lost. If that claim arrives later, it fails.
-- Arguments: worker, claim number. Result: 1.
local leases = require('lib.leases')
local pending = require('lib.pending')
local request = require('lib.request')
local storage = require('lib.storage')

local args = request.args
local now = storage.now

local worker, number = args[1], args[2]

return request.respond(function()
  local latest, first, last = struct.unpack('>ddd', storage.get_field('w' .. worker) or struct.pack('>ddd', 0, 1, 0))
  if latest > number then return 1 end
  for token = first, latest == number and last or 0 do
    local job = leases.end_lease(token)
    if job then leases.give_back(job, false) end
  end
  pending.fields['w' .. worker] = struct.pack('>ddd', number, 1, 0)
  storage.write('ZADD', storage.workers_key, 'NX', storage.text(now), worker)
  return 1
end, true)
