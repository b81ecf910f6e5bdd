-- Passes the events of the core on to the features.

-- From now on, the lean scripts leave this partition alone.
function features.use() state.extension = ext end

-- Call it before a new job or span is counted.
function features.arriving(job)
  if extra_of(job).tenant then tenancy.admit(job) end
  if job.state == WAITING and extra_of(job).due_at then watching.record(job, DELAYED) end
  watching.record(job, job.state)
end

function features.restarting(job)
  keeping.unlist(job)
  job_sets.count_finished(job, -1)
  if extra_of(job).tenant then tenancy.admit(job) end
end

function features.count_unfinished(job, change)
  if job.extra.tenant then tenancy.count(job, change) end
  if job.extra.set then job_sets.count(job, change) end
end

function features.count_leases(job, change)
  if job.lane == INTERNAL_LANE then ext.internal_leases = ext.internal_leases + change
  else tenancy.count_leases(job, change) end
end

function features.finished(job)
  if job.lane == INTERNAL_LANE then drop(job) end
  local extra = job.extra
  if not extra then return end
  if extra.checkpoint_bytes and job.state ~= FAILED then job_output.set_checkpoint(job, nil) end
  if extra.set then job_sets.finished(job) end
  if extra.predecessor or extra.successor then successors.finished(job) end
end

function features.advance()
  run_timers('s')
  tenancy.advance()
  if job_sets.next_time() > now then return end
  -- Expired leases may have changed the sets, and their index must be current.
  commit()
  job_sets.advance()
end

function features.next_time()
  return min(first_time('s'), tenancy.next_time(), job_sets.next_time())
end

function features.write()
  tenancy.write()
  job_sets.write()
  watching.write()
end

-- Returns a page of the names under a prefix of the index, and 1 if there are more.
function features.list_names(prefix, after, limit)
  local names = first_members(prefix, limit + 1, prefix .. after)
  local has_more = #names > limit
  names[limit + 1] = nil
  prefetch_fields(names)
  for at, member in ipairs(names) do names[at] = sub(member, 2) end
  return names, has_more and 1 or 0
end
