-- Reads jobs for lookups and lists.

local function result_of(job)
  local extra = extra_of(job)
  return extra.result or extra.has_large_result and get_field(result_field(job))
end

-- The form in which `readJob` reads a job. An absent value is 0.
local function describe(job, with_result, with_record)
  local extra, seq, priority = extra_of(job), text(job.seq), string.byte(job.lane)
  return {
    job.seq - 1, job.id, job.state - 1, priority > 0 and priority or PRIORITY_LEVELS, kind_of(job), job.starts,
    extra.enqueued_at or job.written_at, extra.due_at or 0, job.started_at,
    job.state >= COMPLETED and job.since or 0, extra.progress or 0, extra.error or 0, extra.failed_attempts or {},
    extra.tenant or 0, extra.set or 0, with_result and result_of(job) or 0,
    with_record and needs_record(job) and redis.call('XRANGE', log_key, seq, seq)[1] or 0,
  }
end

-- Returns the numbers of the first blocks with jobs in one of the states, from a block on.
local function blocks_from(states, block, is_descending, count)
  local blocks, is_listed = {}, {}
  for _, job_state in ipairs(states) do
    local prefix = pack('>c1B', 'b', job_state)
    local members = redis.call(is_descending and 'ZREVRANGEBYLEX' or 'ZRANGEBYLEX', index_key,
      pack('>c1c0d', '[', prefix, block), is_descending and '[' .. prefix or '(' .. prefix .. '\255',
      'LIMIT', '0', text(count))
    for _, member in ipairs(members) do
      local found = last_number(member)
      if not is_listed[found] then blocks[#blocks + 1], is_listed[found] = found, true end
    end
  end
  table.sort(blocks, is_descending and function(a, b) return a > b end or nil)
  return { unpack(blocks, 1, min(count, #blocks)) }
end

-- Calls `visit` with the seqs of the jobs in the given states, in order from `from` on, until it returns true or a
-- step is full. Returns the seq to continue from, or 0 if there is none. The state of an internal job counts as 0.
local function scan(states, from, is_descending, visit)
  local is_wanted, step, count = {}, is_descending and -1 or 1, floor(STEP_JOBS / BLOCK)
  for _, job_state in ipairs(states) do is_wanted[job_state] = true end
  local blocks = blocks_from(states, floor(from / BLOCK), is_descending, count)
  for _, block in ipairs(blocks) do
    local low, high = block * BLOCK, (block + 1) * BLOCK - 1
    prefetch_range(low, high)
    for seq = is_descending and min(from, high) or max(from, low), is_descending and low or high, step do
      local job = find_stored(seq)
      from = seq + step
      local job_state = job and job.state
      if IS_FULL and job and job.lane == INTERNAL_LANE then job_state = 0 end
      if job and is_wanted[job_state] and not extra_of(job).is_dropped and visit(seq) then return from end
    end
  end
  return #blocks == count and max(from, 0) or 0
end

-- Returns the first member of each lane under a prefix, and the lanes, as many as one step allows.
local function lane_heads(prefix)
  local heads, lanes, member = {}, {}, first_members(prefix, 1)[1]
  while member and #heads < STEP_JOBS do
    local lane = sub(member, 2, 4 + unpack_from('>H', member, 3))
    heads[#heads + 1], lanes[#lanes + 1] = member, lane
    member = first_members(prefix, 1, prefix .. lane .. '\255')[1]
  end
  return heads, lanes
end

-- No job before this seq is in one of the states.
local function lowest_seq(states)
  local block = blocks_from(states, 0, false, 1)[1]
  if not block then return NEVER end
  local found = block * BLOCK
  scan(states, found, false, function(seq)
    found = seq
    return true
  end)
  return found
end
