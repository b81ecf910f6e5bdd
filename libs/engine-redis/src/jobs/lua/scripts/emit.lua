-- Appends to the output of a leased job.
-- Arguments: token, the number of items that the lease has stored before, then the items. Result: an `OutputAdmission`.
local features = require('lib.features')
local lease_pages = require('lib.lease_pages')
local partition = require('lib.partition')
local request = require('lib.request')
local spans = require('lib.spans')
local states = require('lib.states')

local args = request.args

return request.respond(function()
  local seq = lease_pages.leased_seq(args[1]) or require('lib.late_leases').resume(args[1])
  local job = seq and spans.get_job(seq)
  if not job or job.state >= states.COMPLETED then return 'lost' end
  if job.id == '' then return 'untracked' end
  partition.force_write()
  return features.output.append(job, args[2], { unpack(args, 3) }) and 'stored' or 'full'
end, true)
