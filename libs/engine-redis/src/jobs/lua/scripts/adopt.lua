-- Gives an id to a running job that has none.
-- Arguments: token, id. Result: 1 if the job has the id now, else 0.
local features = require('lib.features')
local lease_pages = require('lib.lease_pages')
local pending = require('lib.pending')
local request = require('lib.request')
local spans = require('lib.spans')
local states = require('lib.states')
local transitions = require('lib.transitions')

local args = request.args
local state = require('lib.partition').state

return request.respond(function()
  local seq, id = lease_pages.leased_seq(args[1]) or require('lib.late_leases').resume(args[1]), args[2]
  local job = seq and spans.get_job(seq)
  if not job or job.state ~= states.RUNNING then return 0 end
  if job.id ~= '' then return job.id == id and 1 or 0 end
  local holder = spans.job_with_id(id)
  if holder and holder.state < states.COMPLETED then return 0 end
  if holder then transitions.drop(holder) end
  job.id, pending.jobs[seq] = id, true
  transitions.index_id(id, seq)
  if state.extension then features.watching.record(job, states.RUNNING) end
  return 1
end, true)
