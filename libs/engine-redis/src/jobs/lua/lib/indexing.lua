-- Turns the entries of the log into jobs. It reads headers like `jobOptionsOf` in libs/jobs.
local OPTION_OF = {
  [ID_HEADER] = 'id', [IF_EXISTS_HEADER] = 'if_exists', [DUE_AT_HEADER] = 'due_at', [PRIORITY_HEADER] = 'priority',
  [KIND_HEADER] = 'kind', [REDRIVES_HEADER] = 'redrives',
}
local NO_OPTIONS = {}
local DEFAULT_LANE = pack('>BH', PRIORITY_LEVELS, 0)

-- The jobs that were read and not added yet, and the seqs of those that replace others.
local new_jobs, replacing = {}, {}

local function decimal(value) return value and #value <= 15 and string.find(value, '^%d+$') and tonumber(value) or 0 end

local function bounded(value, max_bytes) return value and #value <= max_bytes and value or '' end

-- Reads the first `count` fields of an entry: value, key, then the headers.
local function read_job(seq, time, fields, count)
  local options = NO_OPTIONS
  for at = 5, count - 1, 2 do
    local option = OPTION_OF[fields[at]]
    if option then
      if options == NO_OPTIONS then options = {} end
      options[option] = fields[at + 1]
    end
  end
  local priority, lane, id, due_at = PRIORITY_LEVELS, DEFAULT_LANE, '', 0
  if options ~= NO_OPTIONS then
    local given, kind = decimal(options.priority), bounded(options.kind, MAX_KIND_BYTES)
    if given >= 1 and given <= PRIORITY_LEVELS then priority = given end
    lane, id, due_at = pack('>BHc0', priority, #kind, kind), bounded(options.id, MAX_ID_BYTES), decimal(options.due_at)
    replacing[seq] = options.if_exists == 'replace' and not options.redrives or nil
  end
  new_jobs[#new_jobs + 1] = {
    seq = seq, state = due_at > now and DELAYED or WAITING, starts = 0, bytes = #fields[2] + #(fields[4] or ''),
    written_at = time, order = 0, started_at = 0, since = due_at > now and due_at or max(time, due_at), turn = 0,
    token = 0, previous = 0, next = 0, id = id, lane = lane, extra = due_at > 0 and { due_at = due_at },
    key = fields[3] == 'key' and key_name(priority, fields[4] or '') or '',
  }
end

-- Adds the jobs that were read, which are all that the log has after the cursor and up to `seq`.
local function add_new_jobs(seq)
  local ids, lane = {}, nil
  for at = 1, #new_jobs do
    local job = new_jobs[at]
    if job.id ~= '' then ids[#ids + 1] = job.id end
    if job.lane ~= lane then
      lane = job.lane
      state.priorities = bit.bor(state.priorities, 2 ^ string.byte(lane))
    end
  end
  prefetch_ids(ids)
  prefetch_keys(new_jobs, 'last')
  for at = 1, #new_jobs do add(new_jobs[at], replacing[new_jobs[at].seq]) end
  state.cursor, new_jobs = seq, {}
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
  new_jobs = {}
  add_new_jobs(read_entries(state.cursor + 1, last_seq, function(seq, id, fields)
    read_job(seq, time_of(id), fields, #fields)
  end))
  commit()
end
