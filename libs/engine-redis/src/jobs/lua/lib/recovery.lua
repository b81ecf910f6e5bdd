-- Checks a partition whose state, or the copy of it, is missing.
local storage = require('lib.storage')

-- The number of jobs in a state, according to the index by offset.
local function count_jobs(job_state)
  local prefix, count, after = struct.pack('>c1B', 'b', job_state), 0, nil
  repeat
    local fields = storage.first_members(prefix, storage.STEP_JOBS, after)
    storage.prefetch_fields(fields)
    for _, field in ipairs(fields) do
      count = count + string.byte(storage.get_field(field) or '\0')
    end
    after = fields[storage.STEP_JOBS]
  until not after
  return count
end

-- Whether the copy of the state describes the jobs. A stored copy may be older than their last change.
local function is_current(copy)
  if not storage.first_members('~', 1)[1] then return false end
  for job_state, count in ipairs(copy.counts) do
    if count_jobs(job_state) ~= count then return false end
  end
  return not storage.get_field(struct.pack('>c1d', 'j', copy.cursor + 1))
end

-- Whether `records` has what the index lists.
local function has_records()
  local block = storage.first_members('b', 1)[1]
  return not block or storage.get_field(block)
end

return { is_current = is_current, has_records = has_records }
