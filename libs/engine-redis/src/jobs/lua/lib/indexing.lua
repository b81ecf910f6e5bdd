-- Turns the entries of the log into jobs. It reads headers like `jobOptionsOf` in libs/jobs.
local IS_OPTION = {
  [ID_HEADER] = true, [IF_EXISTS_HEADER] = true, [DUE_AT_HEADER] = true, [PRIORITY_HEADER] = true, [KIND_HEADER] = true,
  [REDRIVES_HEADER] = true, [HISTORY_HEADER] = true,
}
local DEFAULT_LANE = pack('>BH', PRIORITY_LEVELS, 0)

-- The jobs and spans that were read and not added yet, the fields of their ids and keys, and
-- the seqs that replace other jobs.
local new_jobs, new_fields, replacing = {}, {}, {}
-- The last of them if it can become a longer span, the seq that would continue it, and whether its jobs have keys.
local open_span, span_end, is_span_keyed

local function decimal(value) return value and #value <= 15 and string.find(value, '^%d+$') and tonumber(value) or 0 end

local function lane_of(priority, kind)
  if not priority and not kind then return DEFAULT_LANE end
  priority, kind = decimal(priority), kind and #kind <= MAX_KIND_BYTES and kind or ''
  return pack('>BHc0', priority >= 1 and priority <= PRIORITY_LEVELS and priority or PRIORITY_LEVELS, #kind, kind)
end

local function extend_span(span, id, key, bytes)
  if not span.extra then
    span.extra = { sizes = { span.bytes }, ids = id ~= '' and { span.id } or nil, keys = key ~= '' and { span.key } or nil }
    span.key = ''
  end
  local extra, at = span.extra, span_end - span.seq + 1
  extra.sizes[at], span_end = bytes, span_end + 1
  if id ~= '' then extra.ids[at] = id end
  if key ~= '' then extra.keys[at] = key end
end

-- Reads the first `count` fields of an entry: value, key, then the headers.
local function read_job(seq, time, fields, count)
  local id, if_exists, due_at, priority, kind, redrives, history = ''
  for at = 5, count - 1, 2 do
    local name = fields[at]
    if IS_OPTION[name] then
      local value = fields[at + 1]
      if name == ID_HEADER then id = #value <= MAX_ID_BYTES and value or ''
      elseif name == IF_EXISTS_HEADER then if_exists = value
      elseif name == DUE_AT_HEADER then due_at = value
      elseif name == PRIORITY_HEADER then priority = value
      elseif name == KIND_HEADER then kind = value
      elseif name == HISTORY_HEADER then history = value
      else redrives = value end
    end
  end
  if id ~= '' then new_fields[#new_fields + 1] = 'i' .. id end
  if if_exists == 'replace' and not redrives then replacing[seq] = true end
  history = history and id ~= '' and not redrives and parse_history(history)
  if history then history.value = fields[2] end
  local lane, span = lane_of(priority, kind), open_span
  local key = fields[3] == 'key' and key_name(lane, fields[4]) or ''
  local bytes, is_plain = #fields[2] + #(fields[4] or ''), not due_at and not history
  if key ~= '' then new_fields[#new_fields + 1] = key end
  if is_plain and seq == span_end and seq % BLOCK > 0 and lane == span.lane and time == span.written_at
    and (id == '') == (span.id == '') and (key ~= '') == is_span_keyed then
    return extend_span(span, id, key, bytes)
  end
  due_at = decimal(due_at)
  open_span, span_end = {
    seq = seq, state = due_at > now and DELAYED or WAITING, starts = 0, bytes = bytes, written_at = time, order = 0,
    started_at = 0, since = (due_at > now or due_at > time) and due_at or time, turn = 0, token = 0, previous = 0,
    next = 0, id = id, lane = lane, key = key,
    extra = due_at > 0 and { due_at = due_at }, history = history,
  }, is_plain and seq + 1
  new_jobs[#new_jobs + 1], is_span_keyed = open_span, key ~= ''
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
  for at = 1, (ids or keys) and size_of(span) or 0 do
    local seq = span.seq + at - 1
    if ids and get_field('i' .. ids[at]) or keys and not is_key_free(keys[at]) then
      insert_slice(span, from, at - 1)
      add(slice(span, at, at), replacing[seq])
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
    if size_of(job) > 1 then add_span(job) elseif job.history then import_job(job) else add(job, replacing[job.seq]) end
  end
  state.cursor = seq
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
  new_jobs, new_fields, span_end = {}, {}, nil
  add_new_jobs(read_entries(state.cursor + 1, last_seq, function(seq, id, fields)
    read_job(seq, time_of(id), fields, #fields)
  end))
  commit()
end
