-- Schedules and seals. They have their own lane, and their own timers, so that no statistic shows them.
-- `ext`: internal_jobs, internal_leases. `index`: s time order seq, like t. Their blocks have the state 0.
local extension = require('features.extension')
local features = require('lib.features')
local partition = require('lib.partition')
local pending = require('lib.pending')
local picking = require('lib.picking')
local records = require('lib.records')
local states = require('lib.states')
local storage = require('lib.storage')
local transitions = require('lib.transitions')

local ext = extension.counters
local state = partition.state

local internal_jobs = {}

local ready_internal

function internal_jobs.count(job, sign)
  local slot = math.floor(job.seq / records.BLOCK) * 8
  pending.blocks[slot], pending.jobs[job.seq] = (pending.blocks[slot] or 0) + sign, true
  ext.internal_jobs = ext.internal_jobs + sign
end

function internal_jobs.insert(job)
  extension.use()
  state.is_touched = true
  if records.extra_of(job).set then
    features.sets.seal(job)
  else
    transitions.insert(job)
  end
end

function internal_jobs.pick(wanted)
  ready_internal = ready_internal or picking.open_cursor('r' .. records.INTERNAL_LANE, 16)
  return picking.peek(ready_internal, wanted) and picking.take_first(ready_internal, 1, 0)
end

-- Takes a job whose lease has ended.
function internal_jobs.delay(job, due_at)
  transitions.reset_attempts(job)
  features.output.set_checkpoint(job, nil)
  records.set_state(job, states.DELAYED)
  job.since, job.extra.due_at = math.min(due_at, storage.NEVER - 1), due_at
  job.order = partition.next_turns(1)
  transitions.set_timer(job, job.since)
end

return internal_jobs
