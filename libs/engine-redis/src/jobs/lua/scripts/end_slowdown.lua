-- Ends the backoffs that `SlowTenant` gave a tenant's jobs, as far as one step reaches.
-- Arguments: the tenant, the first seq. Result: { 0, the seq to continue from or 0, 0 }.
local tenants = require('features.tenants')
local pending = require('lib.pending')
local reading = require('lib.reading')
local records = require('lib.records')
local request = require('lib.request')
local spans = require('lib.spans')
local states = require('lib.states')
local transitions = require('lib.transitions')

local name, first = unpack(request.args)

local function end_backoff(seq)
  local stored = spans.find_stored(seq)
  local extra = records.extra_of(stored)
  if extra.tenant ~= name or extra.slowed_start ~= stored.started_at then return false end
  local job = spans.get_job(seq)
  pending.members[transitions.timer_member(job, job.since)] = false
  job.since = require('lib.storage').now
  transitions.end_backoff(job)
end

return request.respond(function()
  if tenants.decode(name)[states.RETRYING] == 0 then return { 0, 0, 0 } end
  return { 0, reading.scan({ states.RETRYING }, first, false, end_backoff), 0 }
end)
