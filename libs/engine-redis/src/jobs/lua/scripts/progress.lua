-- Stores the progress of a running, tracked job.
-- Arguments: token, JSON. Result: 1.
local features = require('lib.features')
local lease_pages = require('lib.lease_pages')
local records = require('lib.records')
local request = require('lib.request')
local spans = require('lib.spans')
local states = require('lib.states')

local args = request.args
local state = require('lib.partition').state

return request.respond(function()
  local seq = lease_pages.leased_seq(args[1])
  local job = seq and spans.get_job(seq)
  if not job or job.state ~= states.RUNNING or job.id == '' then return 1 end
  records.set_extra(job, 'progress', args[2])
  if state.extension then features.watching.progressed(job, args[2]) end
  return 1
end, true)
