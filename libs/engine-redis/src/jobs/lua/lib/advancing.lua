-- What the passing of time does to jobs. Each function does a bounded step, and commits it.

-- How often a lease is checked while it is kept for a connected worker.
local GRACE_STEP_MS = 1000

-- Returns the first members with a prefix whose time has come.
local function due_members(prefix)
  local before = pack('>c2d', '(' .. prefix, now + 1)
  return redis.call('ZRANGEBYLEX', index_key, '[' .. prefix, before, 'LIMIT', '0', text(STEP_JOBS))
end

local function first_time(prefix)
  local member = first_members(prefix, 1)[1]
  return member and unpack_from('>d', member, 2) or NEVER
end

local function run_timers()
  local members = due_members('t')
  local due = jobs_of(members)
  prefetch_keys(due, 'last')
  for at, job in ipairs(due) do
    member_changes[members[at]] = false
    if job.state == DELAYED then
      set_state(job, WAITING)
      enqueue(job)
    elseif job.state == RETRYING then
      set_state(job, WAITING)
      set_extra(job, 'error', nil)
      job.turn = 0
      offer(job)
    else
      set_extra(job, 'is_awaited', nil)
      delete_if_unused(job)
    end
  end
end

-- A process with a blocked event loop cannot renew, but keeps its subscription. Redis drops that of a dead process. A
-- node of a cluster sees only its own subscribers.
local function is_connected(worker, known)
  if known[worker] == nil then known[worker] = (redis.pcall('PUBSUB', 'NUMSUB', worker)[2] or 0) > 0 end
  return known[worker]
end

local function expire_leases()
  local tokens, connected = due_members('e'), {}
  for at = 1, #tokens do tokens[at] = last_number(tokens[at]) end
  table.sort(tokens)
  prefetch_leases(tokens)
  for _, token in ipairs(tokens) do
    local job, ends_at, grace_until, worker = get_lease(token)
    if grace_until > now and is_connected(worker, connected) then
      member_changes[expiry_member(ends_at, token)] = false
      put_lease(token, job.seq, min(grace_until, now + GRACE_STEP_MS), grace_until, worker)
    elseif end_lease(token) then
      count_crash(job)
    end
  end
end

local function excess_finished()
  return state.counts[COMPLETED] + state.counts[FAILED] + state.counts[CANCELLED] - state.keep_count
end

-- Drops the finished jobs beyond the retention.
local function forget_finished()
  local excess = excess_finished()
  if excess <= 0 and state.forget_at > now then return end
  local dropped, page, after = 0, max(excess, 0) + 1, nil
  state.forget_at = now
  while state.forget_at <= now and dropped < STEP_JOBS do
    page = min(page, STEP_JOBS)
    local members = first_members('f', page, after)
    if #members < page then state.forget_at = NEVER end
    for _, job in ipairs(jobs_of(members)) do
      if dropped >= excess and job.since + state.keep_ms > now then
        state.forget_at = job.since + state.keep_ms
        break
      end
      drop(job)
      dropped = dropped + 1
    end
    page, after = 2 * page, members[#members]
  end
  commit()
end

local function advance()
  if state.wake_at <= now then
    expire_leases()
    run_timers()
    commit()
    state.wake_at = min(first_time('t'), first_time('e'))
    commit()
  end
  forget_finished()
end
