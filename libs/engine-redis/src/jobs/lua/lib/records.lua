-- The stored form of jobs, and the index of their states by offset.
--
-- A job has these fields. An absent number is 0, and an absent string is ''.
--   seq, state, starts, bytes, written_at, started_at, id
--   since            when it became or will become available, or when it finished
--   order            its position among the jobs that are due at one time
--   turn             its position among the jobs that can start, or that have finished
--   token            its lease
--   lane             its priority (1 byte), the length of its kind (2 bytes), and its kind
--   key              the name of its key
--   previous, next   its neighbours in its key
--   extra            what most jobs lack, or false: due_at, attempt, failures, crashes, is_restarted, progress, error,
--                    failed_attempts, result or has_large_result, is_awaited, enqueued_at if that differs from
--                    written_at, postponed_until for a waiting job that was released with a delay, and is_dropped for
--                    a job that is kept only for its lease or its waiters. The files in ../features add more.
local DELAYED, WAITING, RUNNING, RETRYING, COMPLETED, FAILED, CANCELLED = 1, 2, 3, 4, 5, 6, 7
local JOB_FORMAT = '>BI4I4ddddddddHc0Hc0Bc0'
local NO_EXTRA = {}
-- The number of consecutive seqs that share an entry of the index by offset.
local BLOCK = 64

-- The jobs and spans that this script has read or changed, by their first seq. False if none starts there.
local jobs, changed_jobs, block_changes = {}, {}, {}

local function job_field(seq) return pack('>c1d', 'j', seq) end

local function decode_job(seq, stored)
  if not stored then return false end
  local job_state, starts, bytes, written_at, order, started_at, since, turn, token, previous, next, id, lane, key, at =
    unpack_from(JOB_FORMAT, stored)
  return {
    seq = seq, state = job_state, starts = starts, bytes = bytes, written_at = written_at, order = order,
    started_at = started_at, since = since, turn = turn, token = token, previous = previous, next = next, id = id,
    lane = lane, key = key, extra = at <= #stored and cmsgpack.unpack(sub(stored, at)),
  }
end

local function encode_job(job)
  local id, lane, key = job.id, job.lane, job.key
  local stored = pack(JOB_FORMAT, job.state, job.starts, job.bytes, job.written_at, job.order, job.started_at,
    job.since, job.turn, job.token, job.previous, job.next, #id, id, #lane, lane, #key, key)
  return job.extra and next(job.extra) and stored .. cmsgpack.pack(job.extra) or stored
end

-- Reads the seqs from one to another with one command.
local function prefetch_range(from, to)
  local fields = {}
  for seq = from, to do fields[seq - from + 1] = job_field(seq) end
  for at, stored in ipairs(redis.call('HMGET', records_key, unpack(fields))) do
    local seq = from + at - 1
    if jobs[seq] == nil then jobs[seq] = decode_job(seq, stored) end
  end
end

-- Returns the job or span that starts at a seq, or false.
local function get_stored(seq)
  local job = jobs[seq]
  if job == nil then
    job = decode_job(seq, redis.call('HGET', records_key, job_field(seq)))
    jobs[seq] = job
  end
  return job
end

-- The number of jobs in a span, or 1.
local function size_of(job)
  local sizes = job.extra and job.extra.sizes
  return sizes and #sizes or 1
end

local function extra_of(job) return job.extra or NO_EXTRA end

local function set_extra(job, name, value)
  if not job.extra and value == nil then return end
  job.extra = job.extra or {}
  job.extra[name], changed_jobs[job.seq] = value, true
end

local function kind_of(job)
  if IS_FULL and job.lane == INTERNAL_LANE then return '' end
  return sub(job.lane, 4)
end

local function needs_record(job)
  return job.state ~= COMPLETED and job.state ~= CANCELLED and not extra_of(job).is_dropped
end

local function count_job(job, sign)
  if IS_FULL and job.lane == INTERNAL_LANE then return internal_jobs.count(job, sign) end
  local seq, job_state, counts, change = job.seq, job.state, state.counts, sign * size_of(job)
  local slot = (seq - seq % BLOCK) / BLOCK * 8 + job_state
  counts[job_state], block_changes[slot] = counts[job_state] + change, (block_changes[slot] or 0) + change
  changed_jobs[seq] = true
  if IS_FULL and job.extra and job_state < COMPLETED then features.count_unfinished(job, change) end
end

local function set_state(job, job_state)
  if IS_FULL then watching.changing(job, job_state) end
  count_job(job, -1)
  job.state = job_state
  count_job(job, 1)
end

local function write_blocks()
  local fields, changes = {}, {}
  for slot, change in pairs(block_changes) do
    if change ~= 0 then
      fields[#fields + 1], changes[#fields + 1] = pack('>c1Bd', 'b', slot % 8, floor(slot / 8)), change
    end
  end
  prefetch_fields(fields)
  for at, field in ipairs(fields) do
    local before = string.byte(get_field(field) or '\0')
    local after = before + changes[at]
    field_changes[field] = after > 0 and string.char(after)
    if before == 0 or after == 0 then member_changes[field] = after > 0 end
  end
end

local function write_jobs()
  for seq in pairs(changed_jobs) do field_changes[job_field(seq)] = jobs[seq] and encode_job(jobs[seq]) end
  write_blocks()
  changed_jobs, block_changes = {}, {}
end
