-- The ends of leases. The lease of a finished job is revoked.

-- Ends a lease. Returns its job if that is running: the caller must then change its state. With a `count`, it may end
-- up to that many consecutive leases, and return their span.
local function end_lease(token, count)
  local seq = leased_seq(token)
  if not seq then return nil end
  local job = get_job(seq, count)
  put_leases(token, size_of(job))
  job.token, changed_jobs[seq] = 0, true
  if job.key ~= '' then
    local list = key_list(job.key)
    list.leases = list.leases - 1
  end
  if job.state == RUNNING then return job end
  if job.key ~= '' then open_key(job.key) end
  delete_if_unused(job)
end

-- Makes a job whose lease has ended available again. It keeps its turn.
local function give_back(job, has_started)
  set_state(job, WAITING)
  if not has_started then
    job.starts = job.starts - 1
    if job.starts == 0 then job.started_at = 0 end
    if job.starts == 0 and not extra_of(job).is_restarted then set_extra(job, 'progress', nil) end
  end
  if job.key == '' then make_ready(job) else open_key(job.key) end
end

local function count_crash(job)
  set_extra(job, 'crashes', (extra_of(job).crashes or 0) + 1)
  give_back(job, true)
end
