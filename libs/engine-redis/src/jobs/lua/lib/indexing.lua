-- Turns the entries of the log into jobs. It reads headers like `jobOptionsOf` in libs/jobs.
local DEFAULT_LANE = pack('>BH', PRIORITY_LEVELS, 0)

-- The jobs and spans that were read and not added yet, the fields that adding them reads, and by seq what a job does
-- if its id is taken.
local new_jobs, new_fields, policies = {}, {}, {}
-- The last of them if it can become a longer span, the seq that would continue it, and whether its jobs have keys.
local open_span, span_end, is_span_keyed

local function decimal(value) return value and #value <= 15 and string.find(value, '^%d+$') and tonumber(value) end

local function lane_of(priority, kind)
  if not priority and not kind then return DEFAULT_LANE end
  priority, kind = decimal(priority) or 0, kind and #kind <= MAX_KIND_BYTES and kind or ''
  return pack('>BHc0', priority >= 1 and priority <= PRIORITY_LEVELS and priority or PRIORITY_LEVELS, #kind, kind)
end

local function extend_span(span, id, key, bytes)
  if span_end == span.seq + 1 then
    local extra = span.extra or {}
    extra.sizes, extra.ids, extra.keys = { span.bytes }, id ~= '' and { span.id } or nil, key ~= '' and { span.key } or nil
    span.extra, span.key = extra, ''
  end
  local extra, at = span.extra, span_end - span.seq + 1
  extra.sizes[at], span_end = bytes, span_end + 1
  if id ~= '' then extra.ids[at] = id end
  if key ~= '' then extra.keys[at] = key end
end

-- Reads the first `count` fields of an entry: value, key, then the headers. A lean script gets no entry with a feature.
local function read_job(seq, time, fields, count)
  local id, if_exists, due_at, priority, kind, redrives, options = ''
  if IS_FULL then read_options.tenant, read_options.set = false, false end
  if IS_FULL then read_options.max_waiting, read_options.history = false, false end
  for at = 5, count - 1, 2 do
    local name = fields[at]
    if name == ID_HEADER then id = #fields[at + 1] <= MAX_ID_BYTES and fields[at + 1] or ''
    elseif name == IF_EXISTS_HEADER then if_exists = fields[at + 1]
    elseif name == DUE_AT_HEADER then due_at = fields[at + 1]
    elseif name == PRIORITY_HEADER then priority = fields[at + 1]
    elseif name == KIND_HEADER then kind = fields[at + 1]
    elseif name == REDRIVES_HEADER then redrives = true end
    if IS_FULL and OPTION_NAMES[name] then options, read_options[OPTION_NAMES[name]] = read_options, fields[at + 1] end
  end
  if id ~= '' then new_fields[#new_fields + 1] = 'i' .. id end
  if if_exists and not redrives then policies[seq] = if_exists end
  local lane, span, is_plain = lane_of(priority, kind), open_span, not due_at
  local key = fields[3] == 'key' and key_name(lane, fields[4]) or ''
  if IS_FULL and string.byte(id) == INTERNAL_FIRST_BYTE then options = read_options end
  if IS_FULL and options then lane, key = admitting.check_options(id, lane, key, redrives, fields) end
  if IS_FULL and options and not options.is_plain then is_plain = false end
  if IS_FULL and span_end and read_options.set ~= (span.extra and span.extra.set or false) then span_end = nil end
  local bytes = #fields[2] + #(fields[4] or '')
  if key ~= '' then new_fields[#new_fields + 1] = key end
  if is_plain and seq == span_end and seq % BLOCK > 0 and lane == span.lane and time == span.written_at
    and (id == '') == (span.id == '') and (key ~= '') == is_span_keyed then
    return extend_span(span, id, key, bytes)
  end
  due_at = decimal(due_at) or 0
  open_span, span_end = {
    seq = seq, state = due_at > now and DELAYED or WAITING, starts = 0, bytes = bytes, written_at = time, order = 0,
    started_at = 0, since = (due_at > now or due_at > time) and due_at or time, turn = 0, token = 0, previous = 0,
    next = 0, id = id, lane = lane, key = key, extra = due_at > 0 and { due_at = due_at },
  }, is_plain and seq + 1
  if IS_FULL and options then admitting.set_options(open_span, options) end
  new_jobs[#new_jobs + 1], is_span_keyed = open_span, key ~= ''
end

-- Adds a job, unless an unfinished one has its id.
local function add(job)
  if IS_FULL then return admitting.add(job, policies[job.seq]) end
  local holder = job.id ~= '' and job_with_id(job.id)
  if holder and holder.state < COMPLETED and policies[job.seq] ~= 'replace' then return discard(job, 't') end
  if holder then supersede(holder, job) end
  if job.id ~= '' then index_id(job.id, job.seq) end
  insert(job)
end

-- Adds the jobs of a span from one position to another, whose ids are indexed and whose keys are reserved.
local function insert_slice(span, from, to)
  if from > to then return end
  local part = from == 1 and to == size_of(span) and span or slice(span, from, to)
  if part.key ~= '' then field_changes[part.key] = nil end
  insert(part)
end

-- Adds a span, of which the jobs with a taken id or a busy key are split off.
local function add_span(span)
  local from, ids, keys = 1, span.extra.ids, span.extra.keys
  if IS_FULL and job_sets.is_cancelled(span.extra.set) then return admitting.add_each(span) end
  for at = 1, (ids or keys) and size_of(span) or 0 do
    local seq = span.seq + at - 1
    if ids and get_field('i' .. ids[at]) or keys and not is_key_free(keys[at]) then
      insert_slice(span, from, at - 1)
      add(slice(span, at, at))
      from = at + 1
    else
      if ids then index_id(ids[at], seq) end
      if keys then field_changes[keys[at]] = pack('>d', seq) end
    end
  end
  insert_slice(span, from, size_of(span))
end

-- Adds the jobs that were read, which are all that the log has after the cursor and up to `seq`.
local function add_new_jobs(seq)
  local lane
  prefetch_fields(new_fields)
  for _, job in ipairs(new_jobs) do
    if job.lane ~= lane then lane, state.priorities = job.lane, bit.bor(state.priorities, 2 ^ string.byte(job.lane)) end
    if size_of(job) > 1 then add_span(job) else add(job) end
  end
  state.cursor, new_jobs, new_fields, span_end = seq, {}, {}, nil
end

-- Calls `visit` with the entries from one seq to another, until the limits of a step are reached. Returns the last seq
-- that it has covered.
local function read_entries(from, to, visit)
  local count, bytes, page = 0, 0, 8
  while count < STEP_JOBS and bytes < STEP_BYTES do
    local entries = redis.call('XRANGE', log_key, text(from), text(to), 'COUNT', text(page))
    for _, entry in ipairs(entries) do
      local seq = seq_of(entry[1])
      visit(seq, entry[1], entry[2])
      from, bytes = seq + 1, bytes + #entry[2][2]
    end
    if #entries < page or from > to then return to end
    count = count + page
    page = max(1, min(2 * page, 64, floor(STEP_BYTES / 8 * count / (bytes + 1))))
  end
  return from - 1
end

-- Indexes entries that were appended without the store, as many as one step allows.
local function catch_up()
  if state.cursor >= last_seq then return end
  add_new_jobs(read_entries(state.cursor + 1, last_seq, function(seq, id, fields)
    read_job(seq, time_of(id), fields, #fields)
  end))
  commit()
end
