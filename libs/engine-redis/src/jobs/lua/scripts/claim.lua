-- Leases ready jobs.
-- Arguments: worker, claim number, lease ms, grace ms, count, bytes, longest run, 1 to ignore keys, then the kinds.
-- Result: for each job its token, id, kind, history and entry. The history is 0, or
-- { attempt, crashes, 1 if restarted, failures or 0 }.
local worker, number, lease_ms, grace_ms, count, max_bytes, run_max, ignores_keys = unpack(args, 1, 8)
local kinds, leased, bytes = {}, {}, 0
for at = 9, #args do kinds[args[at]] = true end
count, max_bytes = min(count, STEP_JOBS), min(max_bytes, STEP_BYTES)

local function lease(job)
  state.token = max(state.token + 1, now * 1000)
  set_state(job, RUNNING)
  set_extra(job, 'progress', nil)
  job.token, job.starts, job.started_at = state.token, job.starts + 1, now
  put_lease(job.token, job.seq, now + lease_ms, now + grace_ms, worker)
  leased[#leased + 1], bytes = job, bytes + job.bytes
end

local function is_full() return #leased >= count or bytes >= max_bytes end

local function lease_run(job)
  local list = key_list(job.key)
  repeat
    lease(job)
    list.leases = list.leases + 1
    job = list.leases < run_max and not is_full() and job.next > 0 and get_job(job.next)
  until not job or job.state ~= WAITING or not kinds[kind_of(job)]
end

local function lease_without_key(job, lanes)
  local name = job.key
  leave_key(job)
  job.key = ''
  lease(job)
  local following = open_key(name)
  local lane = following and lanes[following.lane]
  if lane then lane.added[#lane.added + 1] = ready_member(following) end
end

-- Returns the entries of the leased jobs by seq. Consecutive ones are read together.
local function read_leased()
  local seqs, entries, at, is_sorted = {}, {}, 1, true
  for index = 1, #leased do
    seqs[index] = leased[index].seq
    is_sorted = is_sorted and (index == 1 or seqs[index] > seqs[index - 1])
  end
  if not is_sorted then table.sort(seqs) end
  while at <= #seqs do
    local from = seqs[at]
    while seqs[at + 1] == seqs[at] + 1 do at = at + 1 end
    local found = redis.call('XRANGE', log_key, text(from), text(seqs[at]))
    local has_gaps = #found <= seqs[at] - from
    for index = 1, #found do entries[has_gaps and seq_of(found[index][1]) or from + index - 1] = found[index] end
    at = at + 1
  end
  return entries
end

local function history_of(extra)
  return extra and { extra.attempt or 1, extra.crashes or 0, extra.is_restarted and 1 or 0, extra.failures or 0 } or 0
end

return respond(function()
  local levels, lanes = open_lanes(kinds, max(16, floor(count / (#args - 8) / run_max)))
  while not is_full() do
    local job = pick(levels, count - #leased)
    if not job then break end
    if job.key == '' then lease(job) elseif ignores_keys == 1 then lease_without_key(job, lanes) else lease_run(job) end
  end
  if #leased == 0 then return {} end
  local latest = get_field('w' .. worker)
  -- The worker has given this claim up, which was delayed in the network. Nothing of it is committed.
  if latest and unpack_from('>d', latest) >= number then error(redis.error_reply('TRYAGAIN the claim was undone')) end
  -- The record is removed together with the worker.
  if not latest then write('ZADD', workers_key, 'NX', text(now), worker) end
  field_changes['w' .. worker], state.is_touched = pack('>ddd', number, leased[1].token, state.token), true
  local entries, result, size = read_leased(), {}, 0
  for at = 1, #leased do
    local job = leased[at]
    if entries[job.seq] then
      result[size + 1], result[size + 2], result[size + 3], result[size + 4], result[size + 5], size =
        job.token, job.id, kind_of(job), history_of(job.extra), entries[job.seq], size + 5
    else
      -- An operator has deleted its entry. The step announces the lane, so that the worker claims again.
      finish(end_lease(job.token), CANCELLED)
      ready_lanes[job.lane] = true
    end
  end
  return result
end)
