-- Leases ready jobs.
-- Arguments: worker, claim number, lease ms, keyed lease ms, count, bytes, jobs per key, 1 to ignore keys, 1 to take
-- internal jobs, then the kinds.
-- Result: { the batches of `find_batches`, the jobs and spans }. Each of those is its first token, its size, its ids,
-- kind and history, and either its first offset in a batch or its entries (0 for a deleted one). The history is 0, or
-- { attempt, crashes, 1 if restarted, failures or 0, checkpoint or 0, the due time of an internal job or '' }.
local worker, number, lease_ms, keyed_ms, count, max_bytes, per_key_max, ignores_keys, takes_internal = unpack(args, 1, 9)
local kinds, terms = {}, { now + lease_ms, now + keyed_ms, worker }
-- The leased jobs and spans, and the number and size of their jobs.
local leased, leased_count, bytes, checkpoint_bytes = {}, 0, 0, 0
for at = 10, #args do kinds[args[at]] = true end
count, max_bytes = min(count, STEP_JOBS), min(max_bytes, STEP_BYTES)

local function lease(job)
  local size, sizes = size_of(job), extra_of(job).sizes
  job.token, job.starts, job.started_at = max(state.token + 1, now * 1000), job.starts + 1, now
  set_state(job, RUNNING)
  if job.extra then job.extra.progress, job.extra.error = nil, nil end
  put_leases(job.token, size, job.seq, terms)
  if IS_FULL then features.count_leases(job, size) end
  if IS_FULL then checkpoint_bytes = checkpoint_bytes + (extra_of(job).checkpoint_bytes or 0) end
  leased[#leased + 1], leased_count, state.token = job, leased_count + size, job.token + size - 1
  for at = 1, size do bytes = bytes + (sizes and sizes[at] or job.bytes) end
end

local function is_full() return leased_count >= count or bytes >= max_bytes or checkpoint_bytes >= STEP_BYTES end

local function lease_from_key(job)
  local list, most = key_list(job.key), extra_of(job).tenant and 1 or per_key_max
  repeat
    lease(job)
    list.leases = list.leases + 1
    job = list.leases < most and not is_full() and job.next > 0 and get_stored(job.next)
  until not job or job.state ~= WAITING or extra_of(job).postponed_until or not kinds[kind_of(job)]
end

local function lease_without_key(job, lanes)
  local name = job.key
  leave_key(job)
  job.key = ''
  lease(job)
  local following = open_key(name)
  if IS_FULL and following and extra_of(following).tenant then return fairness.add_ready(following) end
  local lane = following and lanes[following.lane]
  if lane then add_member(lane, ready_member(following)) end
end

-- Returns the entries of jobs and spans, which are in the order of their seqs. Consecutive ones are read together.
local function read_entries_of(wanted)
  local entries, at = {}, 1
  while wanted[at] do
    local from = wanted[at].seq
    local to = from - 1
    while wanted[at] and wanted[at].seq == to + 1 do to, at = to + size_of(wanted[at]), at + 1 end
    -- Scattered jobs need one read each, and this format is faster than that of `text`.
    local first = string.format('%d', from)
    local found = redis.call('XRANGE', log_key, first, to == from and first or text(to))
    local has_gaps = #found <= to - from
    for index = 1, #found do entries[has_gaps and seq_of(found[index][1]) or from + index - 1] = found[index] end
  end
  return entries
end

local function history_of(job)
  local extra, checkpoint, due_at = extra_of(job), nil, nil
  if IS_FULL then checkpoint, due_at = job_output.checkpoint_of(job), job.lane == INTERNAL_LANE and (extra.due_at or 0) end
  if not (extra.attempt or extra.crashes or extra.is_restarted or checkpoint or due_at) then return 0 end
  return {
    extra.attempt or 1, extra.crashes or 0, extra.is_restarted and 1 or 0, extra.failures or 0, checkpoint or 0, due_at or '',
  }
end

local function describe_leases()
  local sorted, is_sorted = { unpack(leased) }, true
  for at = 2, #sorted do is_sorted = is_sorted and sorted[at - 1].seq < sorted[at].seq end
  if not is_sorted then
    -- Sorting numbers needs no call for each comparison.
    for at = 1, #sorted do sorted[at] = sorted[at].seq end
    table.sort(sorted)
    for at = 1, #sorted do sorted[at] = jobs[sorted[at]] end
  end
  local batches, others = find_batches(sorted)
  local entries, is_read, result, size = read_entries_of(others), {}, {}, 0
  for _, job in ipairs(others) do is_read[job] = true end
  for _, job in ipairs(leased) do
    local extra, token, count = extra_of(job), job.token, size_of(job)
    result[size + 1], result[size + 2], result[size + 3], result[size + 4], result[size + 5], result[size + 6], size =
      token, count, extra.ids or { job.id }, kind_of(job), history_of(job), job.seq - 1, size + 6
    if is_read[job] then
      local own = {}
      for at = 1, count do
        own[at] = entries[job.seq + at - 1] or 0
        if own[at] == 0 then
          -- An operator has deleted its entry. The step announces the lane, so that the worker claims again.
          finish(end_lease(token + at - 1), CANCELLED)
          ready_lanes[job.lane] = true
        end
      end
      result[size] = own
    end
  end
  return { batches, result }
end

return respond(function()
  local levels, lanes = open_lanes(kinds, 16)
  while not is_full() do
    local job
    if IS_FULL and takes_internal == 1 then job = internal_jobs.pick(count - leased_count) end
    job = job or pick(levels, count - leased_count, max_bytes - bytes)
    if not job then break end
    if ignores_keys == 1 then free_keys(job) end
    if job.key == '' then lease(job) elseif ignores_keys == 1 then lease_without_key(job, lanes) else lease_from_key(job) end
  end
  if #leased == 0 then return { {}, {} } end
  local latest = get_field('w' .. worker)
  -- The worker has given this claim up, which was delayed in the network. Nothing of it is committed.
  if latest and unpack_from('>d', latest) >= number then error(redis.error_reply('TRYAGAIN the claim was undone')) end
  -- The record is removed together with the worker.
  if not latest then write('ZADD', workers_key, 'NX', text(now), worker) end
  field_changes['w' .. worker], state.is_touched = pack('>ddd', number, leased[1].token, state.token), true
  return describe_leases()
end)
