-- Jobs that are imported with their past. It follows job-history.ts in libs/job-store.
local constants = require('constants')
local features = require('lib.features')
local records = require('lib.records')
local states = require('lib.states')
local transitions = require('lib.transitions')
local limits = require('limits')

local now = require('lib.storage').now
local state = require('lib.partition').state

-- Returns the history in an untrusted header, or nil.
local function parse_history(header)
  local function decode(json)
    local is_valid, value = pcall(cjson.decode, json)
    if is_valid then return value end
    -- JavaScript writes half of a surrogate pair where it has cut a text, and cjson rejects that.
    json = json:gsub('\\\\', '\\u005c'):gsub('\\u([dD][89abAB]%x%x)\\u([dD][c-fC-F]%x%x)', '\\U%1\\U%2')
    return cjson.decode((json:gsub('\\u[dD][89a-fA-F]%x%x', '\\ufffd'):gsub('\\U', '\\u')))
  end

  -- The limits count UTF-16 code units.
  local function cut(value, length)
    assert(type(value) == 'string')
    for at, byte in string.gmatch(#value > length and value or '', '()([^\128-\191])') do
      length = length - (string.byte(byte) >= 240 and 2 or 1)
      if length < 0 then return string.sub(value, 1, at - 1) end
    end
    return value
  end

  local function number_below(value, bound, default)
    if value == nil then value = default end
    assert(type(value) == 'number' and value >= 0 and value < bound)
    return value
  end

  local function read_time(value, default) return math.floor(number_below(value, 1e15, default)) end

  local function read_count(value, default)
    value = number_below(value, 2 ^ 31, default)
    return assert(value % 1 == 0 and value)
  end

  local function read_error(value)
    return { cut(value.code, limits.MAX_ERROR_CODE_LENGTH), cut(value.text, limits.MAX_ERROR_LENGTH) }
  end

  local function read_attempts(values)
    local attempts = {}
    assert(#values > 0 or next(values) == nil)
    for _, each in ipairs(values) do
      attempts[#attempts + 1] =
        { read_count(each.attempt), read_time(each.startedAtMs), read_time(each.failedAtMs), read_error(each.error) }
      if #attempts > constants.MAX_FAILED_ATTEMPTS then table.remove(attempts, 1) end
    end
    return attempts[1] and attempts
  end

  local is_usable, history = pcall(function()
    local given = assert(#header <= limits.MAX_HISTORY_BYTES) and decode(header)
    local job_states, progress =
      { completed = states.COMPLETED, failed = states.FAILED, cancelled = states.CANCELLED }, given.progress
    return {
      state = given.state ~= nil and assert(job_states[given.state]),
      enqueued_at = read_time(given.enqueuedAtMs),
      starts = read_count(given.starts, 0),
      started_at = read_time(given.startedAtMs, 0),
      finished_at = read_time(given.finishedAtMs, 0),
      error = given.error ~= nil and read_error(given.error) or nil,
      stack = given.stack ~= nil and cut(given.stack, limits.MAX_STACK_LENGTH) or nil,
      max_attempts = math.min(read_count(given.maxAttempts, 0), constants.MAX_ATTEMPTS),
      progress = progress ~= nil and cut(progress, limits.MAX_PROGRESS_LENGTH) == progress and progress or nil,
      failed_attempts = given.failedAttempts ~= nil and read_attempts(given.failedAttempts) or nil,
    }
  end)
  return is_usable and history or nil
end

-- Whether a job with a history may take the id of another: a finished one that was enqueued earlier.
local function is_newer_import(history, holder)
  return holder.state >= states.COMPLETED
    and (records.extra_of(holder).enqueued_at or holder.written_at) < history.enqueued_at
end

-- Adds a job with a history, whose id is indexed.
local function import_job(job, history)
  local extra = job.extra or {}
  extra.enqueued_at, extra.progress, extra.failed_attempts =
    history.enqueued_at, history.progress, history.failed_attempts
  extra.error = (history.state or states.FAILED) == states.FAILED and history.error or nil
  if history.state and extra.error and history.stack then extra.stack = { history.started_at, history.stack } end
  if history.max_attempts > 0 then extra.max_attempts = history.max_attempts end
  job.starts, job.started_at, job.extra, state.is_touched = history.starts, history.started_at, extra, true
  if job.state == states.WAITING then job.since = math.max(history.enqueued_at, extra.due_at or 0) end
  if not history.state then return transitions.insert(job) end
  records.jobs[job.seq], job.state, job.since = job, history.state, math.min(history.finished_at, now)
  records.count_job(job, 1)
  features.watching.record(job, job.state)
  features.sets.count_finished(job, 1)
  if job.state == states.COMPLETED and history.value ~= '' then transitions.set_result(job, history.value) end
  if job.state ~= states.FAILED then transitions.free_record(job) end
  transitions.retain(job)
end

return { parse_history = parse_history, is_newer_import = is_newer_import, import_job = import_job }
