-- Sets the state of a leased job. It keeps its lease.
-- Arguments: token; `waiting` or `running`. Result: 1, or 0 if the lease has ended or is revoked.
local features = require('lib.features')
local lease_pages = require('lib.lease_pages')
local leases = require('lib.leases')
local records = require('lib.records')
local request = require('lib.request')
local spans = require('lib.spans')
local states = require('lib.states')

local args = request.args

return request.respond(function()
  local seq = lease_pages.leased_seq(args[1]) or require('lib.late_leases').resume(args[1])
  local job = seq and spans.get_job(seq)
  if not job or job.state >= states.COMPLETED then return 0 end
  local has_tenant = records.extra_of(job).tenant
  if args[2] == 'running' then
    if has_tenant and job.state == states.WAITING then features.tenants.start_waiter(job) end
    leases.count_start(job)
  elseif job.state == states.RUNNING then
    leases.undo_start(job)
    if leases.is_purged(job) then
      leases.cancel_purged(job)
      return 0
    end
    records.set_state(job, states.WAITING)
    if has_tenant then features.tenants.add_waiter(job) end
  end
  return 1
end, true)
