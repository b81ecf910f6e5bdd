-- Keeps rates going after the server's clock has stepped back.
--
-- `ext`: paced_at (the latest time from which a limit's wait was counted), recall_after (the timers after this member
--   may belong to jobs that were postponed before the step).
local extension = require('features.extension')
local ordering = require('lib.ordering')
local pending = require('lib.pending')
local records = require('lib.records')
local states = require('lib.states')
local storage = require('lib.storage')
local limits = require('limits')

local ext = extension.counters
local now = storage.now
local state = require('lib.partition').state

local clock_steps = {}

-- Schedules a review of all tenants and postponed jobs, unless the step is too small to matter.
function clock_steps.stepped_back()
  if ext.paced_at - now < limits.CLOCK_STEP_MS then return end
  ext.paced_at, ext.recall_after, state.wake_at = now, 't', now
  ext.review_after = ext.unnamed_leases and 'T'
  ext.defaults_held_until = now + limits.DEFAULTS_HOLD_MS
end

-- Makes one step of postponed jobs available.
function clock_steps.recall_postponed()
  local members = storage.first_members('t', storage.STEP_JOBS, ext.recall_after)
  ext.recall_after = members[storage.STEP_JOBS]
  for _, member in ipairs(members) do
    local job = records.get_stored(storage.last_number(member))
    if job.state == states.WAITING then
      pending.members[member] = false
      records.set_extra(job, 'postponed_until', nil)
      ordering.offer(job)
    end
  end
end

return clock_steps
