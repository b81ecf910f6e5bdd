-- Stores the progress of running, tracked jobs.
-- Arguments: for each job its token, and JSON. Result: 1 for each.
local features = require('lib.features')
local lease_pages = require('lib.lease_pages')
local records = require('lib.records')
local shared_calls = require('lib.shared_calls')
local spans = require('lib.spans')
local states = require('lib.states')

local state = require('lib.partition').state

return shared_calls.respond(2, function(token, progress)
  local seq = lease_pages.leased_seq(token)
  local job = seq and spans.get_job(seq)
  if not job or job.state ~= states.RUNNING or job.id == '' then return 1 end
  records.set_extra(job, 'progress', progress)
  if state.extension then features.watching.progressed(job, progress) end
  return 1
end, true)
