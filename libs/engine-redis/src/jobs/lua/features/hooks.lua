-- Passes the events of the core on to the features that they concern.
local features = require('lib.features')
local records = require('lib.records')
local states = require('lib.states')

local ext = require('features.extension').counters
local now = require('lib.storage').now

local hooks = {}

local function is_recording() return (ext.updates_until or 0) > now end

-- Call it before a new job or span is counted.
function hooks.arriving(job)
  if records.extra_of(job).tenant then features.tenants.admit(job) end
  if not is_recording() then return end
  if job.state == states.WAITING and records.extra_of(job).due_at then features.watching.record(job, states.DELAYED) end
  features.watching.record(job, job.state)
end

function hooks.changing(job, job_state)
  if job.extra and job.extra.is_watched or ext.updates_until and is_recording() then
    features.watching.changing(job, job_state)
  end
end

function hooks.restarting(job)
  records.set_extra(job, 'expires_at', nil)
  features.failed_retention.unlist(job)
  features.sets.count_finished(job, -1)
  if records.extra_of(job).tenant then features.tenants.admit(job) end
end

function hooks.count_leases(job, change)
  if job.lane == records.INTERNAL_LANE then
    ext.internal_leases = ext.internal_leases + change
  elseif ext.unnamed_leases then
    features.tenants.count_leases(job, change)
  end
end

function hooks.finished(job)
  if job.lane == records.INTERNAL_LANE then require('lib.transitions').drop(job) end
  local extra = job.extra
  if not extra then return end
  if extra.checkpoint_bytes and job.state ~= states.FAILED then features.output.set_checkpoint(job, nil) end
  if extra.tenant and job.state == states.FAILED and extra.error[1] == 'EXPIRED' then
    features.tenants.refund_pick(job)
  end
  if extra.set then features.sets.finished(job) end
  if extra.predecessor or extra.successor then features.successors.finished(job) end
end

return hooks
