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
--                    stack (the started_at of its attempt, and the trace), max_attempts, keeps_record,
--                    letter (when the job failed, and the offset and time of its dead letter),
--                    failed_attempts, result or has_large_result, is_awaited, enqueued_at if that differs from
--                    written_at, postponed_until for a waiting job that was released with a delay, and is_dropped for
--                    a job that is kept only for its lease or its waiters. The files in ../features add more.
local constants = require('constants')
local features = require('lib.features')
local pending = require('lib.pending')
local states = require('lib.states')
local storage = require('lib.storage')

local state = require('lib.partition').state

local JOB_FORMAT = '>BI4I4ddddddddHc0Hc0Bc0'
local NO_EXTRA = {}
-- The number of consecutive seqs that share an entry of the index by offset.
local BLOCK = 64
-- The lane of internal jobs has the priority 0, and a kind that only notifications show.
local INTERNAL_LANE = struct.pack('>BHc0', 0, #constants.INTERNAL_PREFIX, constants.INTERNAL_PREFIX)

-- The jobs and spans that this script has read or changed, by their first seq. False if none starts there.
local jobs = {}

local function job_field(seq) return struct.pack('>c1d', 'j', seq) end

local function result_field(job) return struct.pack('>c1d', 'o', job.seq) end

local function decode_job(seq, stored)
  if not stored then return false end
  local job_state, starts, bytes, written_at, order, started_at, since, turn, token, previous, next, id, lane, key, at =
    struct.unpack(JOB_FORMAT, stored)
  return {
    seq = seq,
    state = job_state,
    starts = starts,
    bytes = bytes,
    written_at = written_at,
    order = order,
    started_at = started_at,
    since = since,
    turn = turn,
    token = token,
    previous = previous,
    next = next,
    id = id,
    lane = lane,
    key = key,
    extra = at <= #stored and cmsgpack.unpack(string.sub(stored, at)),
  }
end

local function encode_job(job)
  local id, lane, key = job.id, job.lane, job.key
  local stored = struct.pack(
    JOB_FORMAT,
    job.state,
    job.starts,
    job.bytes,
    job.written_at,
    job.order,
    job.started_at,
    job.since,
    job.turn,
    job.token,
    job.previous,
    job.next,
    #id,
    id,
    #lane,
    lane,
    #key,
    key
  )
  return job.extra and next(job.extra) and stored .. cmsgpack.pack(job.extra) or stored
end

-- Reads the seqs from one to another with one command.
local function prefetch_range(from, to)
  local fields = {}
  for seq = from, to do
    fields[seq - from + 1] = job_field(seq)
  end
  for at, stored in ipairs(redis.call('HMGET', storage.records_key, unpack(fields))) do
    local seq = from + at - 1
    if jobs[seq] == nil then jobs[seq] = decode_job(seq, stored) end
  end
end

-- Returns the job or span that starts at a seq, or false.
local function get_stored(seq)
  local job = jobs[seq]
  if job == nil then
    job = decode_job(seq, redis.call('HGET', storage.records_key, job_field(seq)))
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
  job.extra[name], pending.jobs[job.seq] = value, true
end

local function kind_of(job)
  if job.lane == INTERNAL_LANE then return '' end
  return string.sub(job.lane, 4)
end

local function needs_record(job)
  local extra = extra_of(job)
  if extra.is_dropped then return false end
  return extra.keeps_record or job.state ~= states.COMPLETED and job.state ~= states.CANCELLED
end

local function count_job(job, sign)
  if job.lane == INTERNAL_LANE then return features.internal_jobs.count(job, sign) end
  local seq, job_state, counts, change = job.seq, job.state, state.counts, sign * size_of(job)
  local slot = (seq - seq % BLOCK) / BLOCK * 8 + job_state
  counts[job_state], pending.blocks[slot] = counts[job_state] + change, (pending.blocks[slot] or 0) + change
  pending.jobs[seq] = true
  if not job.extra or job_state >= states.COMPLETED then return end
  if job.extra.tenant then features.tenants.count(job, change) end
  if job.extra.set then features.sets.count(job, change) end
  if job.extra.expires_at then features.expiry.count(job, change) end
end

local function set_state(job, job_state)
  if state.extension then features.hooks.changing(job, job_state) end
  count_job(job, -1)
  job.state = job_state
  count_job(job, 1)
end

local function write_block(field, before, after)
  pending.fields[field] = after > 0 and string.char(after)
  if before == 0 or after == 0 then pending.members[field] = after > 0 end
end

local function write_blocks()
  local fields, changes = { nil, nil, nil, nil }, { nil, nil, nil, nil }
  for slot, change in pairs(pending.blocks) do
    if change ~= 0 then
      local field, total = struct.pack('>c1Bd', 'b', slot % 8, math.floor(slot / 8)), state.counts[slot % 8]
      -- If a state has no jobs, or only those that this block has just gained, the block's count needs no read.
      if total == 0 or total == change then
        write_block(field, total - change, total)
      else
        fields[#fields + 1], changes[#fields + 1] = field, change
      end
    end
  end
  storage.prefetch_fields(fields)
  for at = 1, #fields do
    local before = string.byte(storage.get_field(fields[at]) or '\0')
    write_block(fields[at], before, before + changes[at])
  end
end

local function write_jobs()
  for seq in pairs(pending.jobs) do
    pending.fields[job_field(seq)] = jobs[seq] and encode_job(jobs[seq])
  end
  write_blocks()
  pending.jobs, pending.blocks = {}, {}
end

table.insert(pending.writers, write_jobs)

return {
  BLOCK = BLOCK,
  INTERNAL_LANE = INTERNAL_LANE,
  jobs = jobs,
  result_field = result_field,
  prefetch_range = prefetch_range,
  get_stored = get_stored,
  size_of = size_of,
  extra_of = extra_of,
  set_extra = set_extra,
  kind_of = kind_of,
  needs_record = needs_record,
  count_job = count_job,
  set_state = set_state,
}
