-- A successor waits for the end of the running job with its id. Until then it is delayed, without a timer or an id.
-- `extra`: successor and predecessor (seqs), later_due_at.

function successors.insert(job, holder)
  features.use()
  local earlier = extra_of(holder).successor and get_stored(holder.extra.successor)
  if earlier then
    earlier.replaced_by = job
    finish(earlier, CANCELLED)
  end
  local extra = job.extra or {}
  extra.predecessor, extra.later_due_at, extra.due_at = holder.seq, extra.due_at, nil
  job.extra, job.id, job.state, job.since, jobs[job.seq] = extra, '', DELAYED, job.written_at, job
  features.arriving(job)
  count_job(job, 1)
  set_extra(holder, 'successor', job.seq)
end

local function promote(job, holder)
  job_sets.superseded(holder, job)
  drop(holder)
  local due_at = job.extra.later_due_at
  job.id, job.extra.due_at, job.extra.later_due_at = holder.id, due_at, nil
  index_id(job.id, job.seq)
  if due_at then
    job.since, job.order = due_at, next_turns(1)
    set_timer(job, due_at)
    watching.record(job, DELAYED)
  else
    set_state(job, WAITING)
    enqueue(job)
  end
end

-- Takes a successor or a predecessor that has finished.
function successors.finished(job)
  if job.extra.predecessor then return set_extra(get_stored(job.extra.predecessor), 'successor', nil) end
  local successor = get_stored(job.extra.successor)
  set_extra(job, 'successor', nil)
  set_extra(successor, 'predecessor', nil)
  if job.state == CANCELLED then finish(successor, CANCELLED) else promote(successor, job) end
end

-- Whether a job has a successor that passes a test.
function successors.matches(job, test)
  local seq = extra_of(job).successor
  return seq and test(get_stored(seq))
end
