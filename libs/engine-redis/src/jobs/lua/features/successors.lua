-- A successor waits for the end of the started job with its id. Until then it is delayed, without a timer or an id.
-- `extra`: successor and predecessor (seqs), later_due_at.
local extension = require('features.extension')
local features = require('lib.features')
local partition = require('lib.partition')
local records = require('lib.records')
local states = require('lib.states')
local transitions = require('lib.transitions')

local successors = {}

function successors.insert(job, holder)
  extension.use()
  local earlier = records.extra_of(holder).successor and records.get_stored(holder.extra.successor)
  if earlier then
    earlier.replaced_by = job
    transitions.finish(earlier, states.CANCELLED)
  end
  local extra = job.extra or {}
  extra.predecessor, extra.later_due_at, extra.due_at = holder.seq, extra.due_at, nil
  job.extra, job.id, job.state, job.since, records.jobs[job.seq] = extra, '', states.DELAYED, job.written_at, job
  features.hooks.arriving(job)
  records.count_job(job, 1)
  records.set_extra(holder, 'successor', job.seq)
end

local function promote(job, holder)
  features.sets.superseded(holder, job)
  transitions.drop(holder)
  local due_at = job.extra.later_due_at
  job.id, job.extra.due_at, job.extra.later_due_at = holder.id, due_at, nil
  transitions.index_id(job.id, job.seq)
  if due_at then
    job.since, job.order = due_at, partition.next_turns(1)
    transitions.set_timer(job, due_at)
    features.watching.record(job, states.DELAYED)
  else
    records.set_state(job, states.WAITING)
    transitions.enqueue(job)
  end
end

-- Takes a successor or a predecessor that has finished.
function successors.finished(job)
  if job.extra.predecessor then
    return records.set_extra(records.get_stored(job.extra.predecessor), 'successor', nil)
  end
  local successor = records.get_stored(job.extra.successor)
  records.set_extra(job, 'successor', nil)
  records.set_extra(successor, 'predecessor', nil)
  if job.state == states.CANCELLED and not job.keeps_successor then
    successor.replaced_by = job.replaced_by
    transitions.finish(successor, states.CANCELLED)
  else
    promote(successor, job)
  end
end

-- Whether a job has a successor that passes a test.
function successors.matches(job, test)
  local seq = records.extra_of(job).successor
  return seq and test(records.get_stored(seq))
end

return successors
