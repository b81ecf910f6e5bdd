-- Reads jobs for lookups and lists.
local constants = require('constants')
local records = require('lib.records')
local spans = require('lib.spans')
local states = require('lib.states')
local storage = require('lib.storage')

local function result_of(job)
  local extra = records.extra_of(job)
  return extra.result or extra.has_large_result and storage.get_field(records.result_field(job))
end

-- A stored stack trace may belong to a previous error, so it names its attempt and counts only for that one.
local function stack_of(job)
  local extra = records.extra_of(job)
  return extra.error and extra.stack and extra.stack[1] == job.started_at and extra.stack[2]
end

-- The scripts of 0.10.0 keep this field when they retry a job, so it counts only for the failure that it names.
local function letter_of(job)
  local letter = records.extra_of(job).letter
  return letter and job.state == states.FAILED and letter[1] == job.since and { letter[2], letter[3] }
end

-- Whether a job or span has a kind, tenant and set. 0 stands for any.
local function is_in_scope(job, kind, tenant, set)
  local extra = records.extra_of(job)
  return (kind == 0 or records.kind_of(job) == kind)
    and (tenant == 0 or (extra.tenant or '') == tenant)
    and (set == 0 or (extra.set or '') == set)
end

-- The form in which `readJob` reads a job. An absent value is 0.
local function describe(job, with_result, with_record, with_stack)
  local extra, seq, priority = records.extra_of(job), storage.text(job.seq), string.byte(job.lane)
  return {
    job.seq - 1,
    job.id,
    job.state - 1,
    priority > 0 and priority or constants.PRIORITY_LEVELS,
    records.kind_of(job),
    job.starts,
    extra.enqueued_at or job.written_at,
    extra.due_at or 0,
    job.started_at,
    job.state >= states.COMPLETED and job.since or 0,
    extra.progress or 0,
    extra.error or 0,
    extra.failed_attempts or {},
    extra.tenant or 0,
    extra.set or 0,
    with_result and result_of(job) or 0,
    with_record and records.needs_record(job) and redis.call('XRANGE', storage.log_key, seq, seq)[1] or 0,
    job.state == states.RETRYING and job.since or 0,
    extra.max_attempts or 0,
    with_stack and stack_of(job) or 0,
    letter_of(job) or 0,
  }
end

-- Returns the numbers of the first blocks with jobs in one of the states, from a block on.
local function blocks_from(job_states, block, is_descending, count)
  local blocks, is_listed = {}, {}
  for _, job_state in ipairs(job_states) do
    local prefix = struct.pack('>c1B', 'b', job_state)
    local members = redis.call(
      is_descending and 'ZREVRANGEBYLEX' or 'ZRANGEBYLEX',
      storage.index_key,
      struct.pack('>c1c0d', '[', prefix, block),
      is_descending and '[' .. prefix or '(' .. prefix .. '\255',
      'LIMIT',
      '0',
      storage.text(count)
    )
    for _, member in ipairs(members) do
      local found = storage.last_number(member)
      if not is_listed[found] then
        blocks[#blocks + 1], is_listed[found] = found, true
      end
    end
  end
  table.sort(blocks, is_descending and function(a, b) return a > b end or nil)
  return { unpack(blocks, 1, math.min(count, #blocks)) }
end

local function count_in_block(job_states, block)
  local count = 0
  for _, job_state in ipairs(job_states) do
    count = count + string.byte(storage.get_field(struct.pack('>c1Bd', 'b', job_state, block)) or '\0')
  end
  return count
end

-- Calls `visit` with the seq and the stored job or span of each job in the given states, in order from `from` on, until
-- it returns true or a step is full. Returns the seq to continue from, or 0 if there is none. The state of an internal
-- job counts as 0.
-- The optional `skips` is asked before each whole block, with its number of such jobs. If true, they are not visited.
local function scan(job_states, from, is_descending, visit, skips)
  local is_wanted, step, count = {}, is_descending and -1 or 1, math.floor(storage.STEP_JOBS / records.BLOCK)
  for _, job_state in ipairs(job_states) do
    is_wanted[job_state] = true
  end
  local blocks = blocks_from(job_states, math.floor(from / records.BLOCK), is_descending, count)
  for _, block in ipairs(blocks) do
    local low, high = block * records.BLOCK, (block + 1) * records.BLOCK - 1
    local first, last = is_descending and high or low, is_descending and low or high
    local is_whole = (first - from) * step >= 0
    if is_whole then from = first end
    if is_whole and skips and skips(count_in_block(job_states, block)) then
      from = last + step
    else
      records.prefetch_range(low, high)
    end
    for seq = from, last, step do
      local job = spans.find_stored(seq)
      from = seq + step
      local job_state = job and job.state
      if job and job.lane == records.INTERNAL_LANE then job_state = 0 end
      if job and is_wanted[job_state] and not records.extra_of(job).is_dropped and visit(seq, job) then
        return from
      end
    end
  end
  return #blocks == count and math.max(from, 0) or 0
end

-- Returns the first member of each lane under a prefix, and the lanes, as many as one step allows.
local function lane_heads(prefix)
  local heads, lanes, member = {}, {}, storage.first_members(prefix, 1)[1]
  while member and #heads < storage.STEP_JOBS do
    local lane = string.sub(member, 2, 4 + struct.unpack('>H', member, 3))
    heads[#heads + 1], lanes[#lanes + 1] = member, lane
    member = storage.first_members(prefix, 1, prefix .. lane .. '\255')[1]
  end
  return heads, lanes
end

-- No job before this seq is in one of the states.
local function lowest_seq(job_states)
  local block = blocks_from(job_states, 0, false, 1)[1]
  if not block then return storage.NEVER end
  local found = block * records.BLOCK
  scan(job_states, found, false, function(seq)
    found = seq
    return true
  end)
  return found
end

-- Returns a page of the names under a prefix of the index, and 1 if there are more.
local function list_names(prefix, after, limit)
  local names = storage.first_members(prefix, limit + 1, prefix .. after)
  local has_more = #names > limit
  names[limit + 1] = nil
  storage.prefetch_fields(names)
  for at, member in ipairs(names) do
    names[at] = string.sub(member, 2)
  end
  return names, has_more and 1 or 0
end

return {
  result_of = result_of,
  is_in_scope = is_in_scope,
  describe = describe,
  scan = scan,
  lane_heads = lane_heads,
  lowest_seq = lowest_seq,
  list_names = list_names,
}
