-- Turns the entries of the log into jobs. It reads headers like `jobOptionsOf` in libs/job-store.
local constants = require('constants')
local headers = require('headers')
local features = require('lib.features')
local ordering = require('lib.ordering')
local pending = require('lib.pending')
local records = require('lib.records')
local spans = require('lib.spans')
local states = require('lib.states')
local storage = require('lib.storage')
local transitions = require('lib.transitions')

local now = storage.now
local state = require('lib.partition').state

-- `read_job` uses these for every entry.
local BLOCK, MAX_ID_BYTES, INTERNAL_FIRST_BYTE = records.BLOCK, constants.MAX_ID_BYTES, constants.INTERNAL_FIRST_BYTE
local DEFAULT_LANE = struct.pack('>BH', constants.PRIORITY_LEVELS, 0)
-- The headers that the store reads. Most headers of an entry are others, which cost only one lookup here.
local OPTION_NAMES = {
  [headers.ID] = 'id',
  [headers.IF_EXISTS] = 'if_exists',
  [headers.DUE_AT] = 'due_at',
  [headers.PRIORITY] = 'priority',
  [headers.KIND] = 'kind',
  [headers.REDRIVES] = 'redrives',
  [headers.RETRY] = 'retry',
  -- The options of the features.
  [headers.TENANT] = 'tenant',
  [headers.SET] = 'set',
  [headers.MAX_WAITING] = 'max_waiting',
  [headers.HISTORY] = 'history',
  [headers.CORRECTS] = 'corrects',
  [headers.EXPIRES_AT] = 'expires_at',
  [headers.AWAITED] = 'is_awaited',
}

-- The jobs and spans that were read and not added yet, the fields that adding them reads, and by seq what a job does
-- if its id is taken.
local new_jobs, new_fields, policies = {}, {}, {}
-- The last of them if it can become a longer span, the seq that would continue it, and whether its jobs have keys.
local open_span, span_end, is_span_keyed
-- Whether any record had the header of a feature.
local has_options = false

local function decimal(value) return value and #value <= 15 and string.find(value, '^%d+$') and tonumber(value) end

local function attempts_in(retry)
  local attempts = decimal(string.match(retry, '^{"attempts":(%d+)[,}]')) or 0
  return attempts >= 1 and attempts <= constants.MAX_ATTEMPTS and attempts
end

local function lane_of(priority, kind)
  if not priority and not kind then return DEFAULT_LANE end
  priority, kind = decimal(priority) or 0, kind and #kind <= constants.MAX_KIND_BYTES and kind or ''
  return struct.pack(
    '>BHc0',
    priority >= 1 and priority <= constants.PRIORITY_LEVELS and priority or constants.PRIORITY_LEVELS,
    #kind,
    kind
  )
end

local function extend_span(span, id, key, bytes)
  if span_end == span.seq + 1 then
    local extra = span.extra or {}
    extra.sizes, extra.ids, extra.keys =
      { span.bytes }, id ~= '' and { span.id } or nil, key ~= '' and { span.key } or nil
    span.extra, span.key = extra, ''
  end
  local extra, at = span.extra, span_end - span.seq + 1
  extra.sizes[at], span_end = bytes, span_end + 1
  if id ~= '' then extra.ids[at] = id end
  if key ~= '' then extra.keys[at] = key end
end

-- Reads the first `count` fields of an entry: value, key, then the headers.
local function read_job(seq, time, fields, count)
  local id = ''
  local if_exists, due_at, priority, kind, redrives, retry, options
  for at = 5, count - 1, 2 do
    local name = OPTION_NAMES[fields[at]]
    if name then
      local value = fields[at + 1]
      if name == 'id' then
        id = #value <= MAX_ID_BYTES and value or ''
      elseif name == 'if_exists' then
        if_exists = value
      elseif name == 'due_at' then
        due_at = value
      elseif name == 'priority' then
        priority = value
      elseif name == 'kind' then
        kind = value
      elseif name == 'redrives' then
        redrives = true
      elseif name == 'retry' then
        retry = value
      else
        options = options or features.admitting.empty_options()
        options[name] = value
      end
    end
  end
  if id ~= '' then new_fields[#new_fields + 1] = 'i' .. id end
  if if_exists and not redrives then policies[seq] = if_exists end
  local lane, span, is_plain = lane_of(priority, kind), open_span, not due_at
  local key = fields[3] == 'key' and ordering.key_name(lane, fields[4]) or ''
  if not options and id ~= '' and string.byte(id) == INTERNAL_FIRST_BYTE then
    options = features.admitting.empty_options()
  end
  if options then
    lane, key = features.admitting.check_options(options, id, lane, key, redrives, fields)
    is_plain, has_options = is_plain and options.is_plain, true
    if options.tenant then new_fields[#new_fields + 1] = 'T' .. options.tenant end
  end
  if has_options and span_end and not features.admitting.fits_span(span, options) then span_end = nil end
  local max_attempts = retry and id ~= '' and lane ~= records.INTERNAL_LANE and attempts_in(retry) or nil
  local bytes = #fields[2] + #(fields[4] or '')
  if key ~= '' then new_fields[#new_fields + 1] = key end
  if
    is_plain
    and seq == span_end
    and seq % BLOCK > 0
    and lane == span.lane
    and time == span.written_at
    and (id == '') == (span.id == '')
    and (key ~= '') == is_span_keyed
    and max_attempts == (span.extra and span.extra.max_attempts or nil)
  then
    return extend_span(span, id, key, bytes)
  end
  due_at = decimal(due_at) or 0
  open_span, span_end =
    {
      seq = seq,
      state = due_at > now and states.DELAYED or states.WAITING,
      starts = 0,
      bytes = bytes,
      written_at = time,
      order = 0,
      started_at = 0,
      since = (due_at > now or due_at > time) and due_at or time,
      turn = 0,
      token = 0,
      previous = 0,
      next = 0,
      id = id,
      lane = lane,
      key = key,
      extra = due_at > 0 and { due_at = due_at },
    }, is_plain and seq + 1
  if max_attempts then
    open_span.extra = open_span.extra or {}
    open_span.extra.max_attempts = max_attempts
  end
  if options then features.admitting.set_options(open_span, options) end
  new_jobs[#new_jobs + 1], is_span_keyed = open_span, key ~= ''
end

-- Adds a job, unless an unfinished one has its id.
local function add(job)
  if has_options or state.extension or policies[job.seq] == 'after' then
    return features.admitting.add(job, policies[job.seq])
  end
  local holder = job.id ~= '' and spans.job_with_id(job.id)
  if holder and holder.state < states.COMPLETED and policies[job.seq] ~= 'replace' then
    return transitions.discard(job, 't')
  end
  if holder then transitions.supersede(holder, job) end
  if job.id ~= '' then transitions.index_id(job.id, job.seq) end
  transitions.insert(job)
end

-- Adds the jobs of a span from one position to another, whose ids are indexed and whose keys are reserved.
local function insert_slice(span, from, to)
  if from > to then return end
  local part = from == 1 and to == records.size_of(span) and span or spans.slice(span, from, to)
  if part.key ~= '' then pending.fields[part.key] = nil end
  transitions.insert(part)
end

-- Adds a span, of which the jobs with a taken id or a busy key are split off.
local function add_span(span)
  local from, ids, keys = 1, span.extra.ids, span.extra.keys
  if span.extra.set and features.sets.is_cancelled(span.extra.set) then
    for at = 1, records.size_of(span) do
      add(spans.slice(span, at, at))
    end
    return
  end
  local priorities = keys and ordering.priorities()
  if priorities then priorities.prefetch(keys) end
  for at = 1, (ids or keys) and records.size_of(span) or 0 do
    local seq = span.seq + at - 1
    local is_key_busy = keys and (ordering.has_list(keys[at]) or priorities and priorities.rivals_of(keys[at])[1])
    if ids and storage.get_field('i' .. ids[at]) or is_key_busy then
      insert_slice(span, from, at - 1)
      add(spans.slice(span, at, at))
      from = at + 1
    else
      if ids then transitions.index_id(ids[at], seq) end
      if keys then pending.fields[keys[at]] = struct.pack('>d', seq) end
    end
  end
  insert_slice(span, from, records.size_of(span))
end

-- Adds the jobs that were read, which are all that the log has after the cursor and up to `seq`.
local function add_new_jobs(seq)
  local lane
  storage.prefetch_fields(new_fields)
  for _, job in ipairs(new_jobs) do
    if job.lane ~= lane then
      lane, state.priorities = job.lane, bit.bor(state.priorities, 2 ^ string.byte(job.lane))
    end
    if records.size_of(job) > 1 then
      add_span(job)
    else
      add(job)
    end
  end
  state.cursor, new_jobs, new_fields, span_end = seq, {}, {}, nil
end

-- Indexes the entries from one seq to another, as many as one step allows.
local function index_entries(from, to)
  local function visit(seq, _, fields, time) read_job(seq, time, fields, #fields) end
  add_new_jobs(require('lib.entries').read_entries(from, to, visit))
end

return { decimal = decimal, read_job = read_job, add_new_jobs = add_new_jobs, index_entries = index_entries }
