-- A lease's record holds its job's seq, when it ends, until when it is kept for a worker that is still connected, and
-- the worker's pub/sub channel. The lease of a finished job is revoked.
local LEASE_FORMAT = '>dddc0'

local function lease_field(token) return pack('>c1d', 'l', token) end

local function expiry_member(ends_at, token) return pack('>c1dd', 'e', ends_at, token) end

local function put_lease(token, seq, ends_at, grace_until, worker)
  field_changes[lease_field(token)] = pack(LEASE_FORMAT, seq, ends_at, grace_until, worker)
  member_changes[expiry_member(ends_at, token)] = true
  wake_at(ends_at)
end

-- Returns the job, the end, the grace time and the worker of a lease, or nil if it has ended.
local function get_lease(token)
  local stored = get_field(lease_field(token))
  if not stored then return nil end
  local seq, ends_at, grace_until = unpack_from('>ddd', stored)
  return get_job(seq), ends_at, grace_until, sub(stored, 25)
end

-- Reads leases, their jobs and their keys with few commands.
local function prefetch_leases(tokens)
  local fields, found = {}, {}
  for at = 1, #tokens do fields[at] = lease_field(tokens[at]) end
  prefetch_fields(fields)
  for at = 1, #fields do
    local stored = known_fields[fields[at]]
    if stored then found[#found + 1] = unpack_from('>d', stored) end
  end
  prefetch_jobs(found)
  for at = 1, #found do found[at] = jobs[found[at]] end
  prefetch_keys(found)
end

-- Removes a lease. Returns its job if that is running: the caller must then change its state.
local function end_lease(token)
  local field = lease_field(token)
  local stored = get_field(field)
  if not stored then return nil end
  local seq, ends_at = unpack_from('>dd', stored)
  local job = get_job(seq)
  field_changes[field], member_changes[expiry_member(ends_at, token)] = false, false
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
