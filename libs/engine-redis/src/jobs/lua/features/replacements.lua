-- A job that has replaced a running one is postponed until that lease has ended. The end of the lease releases it. A
-- stored job may still be postponed after that, so it also has a timer.
-- `extra`: replaced_seq; replacement_seq, on the job with that lease.
local ordering = require('lib.ordering')
local pending = require('lib.pending')
local records = require('lib.records')
local states = require('lib.states')
local transitions = require('lib.transitions')

local now = require('lib.storage').now

local RECHECK_MS = 1000

local replacements = {}

-- The replaced job is stored only for as long as it has its lease.
local function awaited_run(job) return job.extra.replaced_seq and records.get_stored(job.extra.replaced_seq) end

-- Takes a holder that is running, or waits for a run itself.
function replacements.link(job, holder)
  local run = holder.state == states.RUNNING and holder or awaited_run(holder)
  if not run or job.lane == records.INTERNAL_LANE then return end
  records.set_extra(job, 'replaced_seq', run.seq)
  records.set_extra(run, 'replacement_seq', job.seq)
end

-- Postpones a waiting job if its run has not ended, and returns whether it did.
function replacements.hold(job)
  if not awaited_run(job) then
    records.set_extra(job, 'replaced_seq', nil)
    return false
  end
  records.set_extra(job, 'postponed_until', now + RECHECK_MS)
  transitions.set_timer(job, now + RECHECK_MS)
  return true
end

function replacements.release(run)
  local job = records.get_stored(run.extra.replacement_seq)
  if not job then return end
  records.set_extra(job, 'replaced_seq', nil)
  local until_time = records.extra_of(job).postponed_until
  if not until_time then return end
  pending.members[transitions.timer_member(job, until_time)], job.extra.postponed_until = false, nil
  ordering.offer(job)
end

return replacements
