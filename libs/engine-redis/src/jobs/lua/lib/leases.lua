-- The ends of leases. The lease of a finished job is revoked.

-- Makes a leased job running if its worker has marked it as waiting.
local function count_start(job)
  if job.state ~= WAITING then return end
  job.starts, job.started_at = job.starts + 1, now
  set_state(job, RUNNING)
  if job.extra then job.extra.progress, job.extra.error = nil, nil end
end

local function undo_start(job)
  job.starts = job.starts - 1
  if job.starts == 0 then job.started_at = 0 end
end

-- Ends a lease. Returns its job unless that has finished: the caller must then change its state. With a `count`, it may end
-- up to that many consecutive leases, and return their span.
local function end_lease(token, count)
  local seq = leased_seq(token)
  if not seq then return nil end
  local job = get_job(seq, count)
  put_leases(token, size_of(job))
  if IS_FULL then features.count_leases(job, -size_of(job)) end
  if job.key ~= '' then
    local list = key_list(job.key)
    list.leases = list.leases - 1
  end
  job.token, job.ended_token, changed_jobs[seq] = 0, token, true
  if IS_FULL and job.state == WAITING then job.reported_state = WAITING end
  count_start(job)
  if job.state == RUNNING then return job end
  if job.key ~= '' then open_key(job.key) end
  delete_if_unused(job)
end

-- Whether a purge has passed a tracked job during the lease that it has, or that has ended in this script.
local function is_purged(job)
  local purged_token = state.purged_token or 0
  if IS_FULL then purged_token = job.lane == INTERNAL_LANE and 0 or max(purged_token, tenancy.purged_token(job)) end
  return job.id ~= '' and (job.token > 0 and job.token or job.ended_token) <= purged_token
end

-- Makes a job whose lease has ended available again. It keeps its turn, unless a delay postpones it.
local function give_back(job, has_started, delay_ms)
  if not has_started then
    undo_start(job)
    if is_purged(job) then return finish(job, CANCELLED) end
    if job.starts == 0 and not extra_of(job).is_restarted then set_extra(job, 'progress', nil) end
  end
  set_state(job, WAITING)
  if delay_ms and delay_ms > 0 then
    job.turn = 0
    set_extra(job, 'postponed_until', min(now + delay_ms, NEVER - 1))
    set_timer(job, job.extra.postponed_until)
  elseif job.key == '' then
    make_ready(job)
  end
  if job.key ~= '' then open_key(job.key) end
end

local function count_crash(job)
  set_extra(job, 'crashes', (extra_of(job).crashes or 0) + 1)
  give_back(job, true)
end

local function expire_lease(token)
  local job = end_lease(token)
  if job then count_crash(job) end
end
