-- A span is one stored job that stands for several: consecutive jobs of one append and block that differ only in
-- their ids, keys, sizes and results, and have consecutive turns and tokens. They have no due time, and each is the only
-- job of its key. A span is added, leased, completed and dropped at the cost of one job. Any other change first splits
-- the job off.
--
-- Its `extra` has the lists `sizes`, `ids` (if tracked), `keys` (if any) and `results` (if any; false for none), the
-- `set`, `max_attempts`, `keeps_record` and `copies_outcome` that they share (if any), and nothing else.
local pending = require('lib.pending')
local records = require('lib.records')
local states = require('lib.states')
local storage = require('lib.storage')

-- A result up to this size is stored with its job.
local MAX_INLINE_BYTES = 256

local function ready_member(job) return struct.pack('>c1c0dd', 'r', job.lane, job.turn, job.seq) end

local function finished_member(job) return struct.pack('>c1dd', 'f', job.turn, job.seq) end

-- Returns a copy of the jobs of a span from one position to another.
local function slice(span, from, to)
  local sizes, ids, results, skipped, extra = span.extra.sizes, span.extra.ids, span.extra.results, from - 1, false
  local keys = span.extra.keys
  if from < to then
    extra = {
      sizes = { unpack(sizes, from, to) },
      ids = ids and { unpack(ids, from, to) },
      keys = keys and { unpack(keys, from, to) },
      results = results and { unpack(results, from, to) },
    }
  elseif results and results[from] then
    extra = { result = results[from] }
  end
  local shared = span.extra
  if shared.set or shared.max_attempts or shared.keeps_record or shared.copies_outcome then
    extra = extra or {}
    extra.set, extra.max_attempts, extra.keeps_record = shared.set, shared.max_attempts, shared.keeps_record
    extra.copies_outcome = shared.copies_outcome
  end
  return {
    seq = span.seq + skipped,
    state = span.state,
    starts = span.starts,
    bytes = sizes[from],
    written_at = span.written_at,
    order = span.order + skipped,
    started_at = span.started_at,
    since = span.since,
    turn = span.turn + skipped,
    token = span.token > 0 and span.token + skipped or 0,
    previous = 0,
    next = 0,
    id = ids and ids[from] or '',
    lane = span.lane,
    key = keys and from == to and keys[from] or '',
    extra = extra,
  }
end

-- Replaces a stored span with its first `count` jobs and the rest, and returns both.
local function split(span, count)
  local head, rest = slice(span, 1, count), slice(span, count + 1, records.size_of(span))
  records.jobs[head.seq], records.jobs[rest.seq], pending.jobs[head.seq], pending.jobs[rest.seq] =
    head, rest, true, true
  if span.state == states.WAITING then pending.members[ready_member(rest)] = true end
  if span.state == states.COMPLETED then pending.members[finished_member(rest)] = true end
  return head, rest
end

-- Returns the stored job or span that has a seq, or false.
local function find_stored(seq)
  local found, first = records.get_stored(seq), seq - seq % records.BLOCK
  if found then return found end
  for earlier = seq - 1, first, -1 do
    if records.jobs[earlier] == nil then records.prefetch_range(first, earlier) end
    found = records.jobs[earlier]
    if found then return earlier + records.size_of(found) > seq and found end
  end
  return false
end

-- Returns the job with a seq, to read it.
local function view_job(seq)
  local found = find_stored(seq)
  if not found or records.size_of(found) == 1 then return found end
  return slice(found, seq - found.seq + 1, seq - found.seq + 1)
end

-- Returns the job with a seq, to change it. With a `count`, it may be a span of up to that many jobs from there on.
local function get_job(seq, count)
  local found = find_stored(seq)
  if not found or not found.extra then return found end
  if found.seq < seq then found = select(2, split(found, seq - found.seq)) end
  if records.size_of(found) > (count or 1) then found = split(found, count or 1) end
  return found
end

local function seq_with_id(id)
  local stored = storage.get_field('i' .. id)
  return stored and (struct.unpack('>d', stored))
end

local function job_with_id(id)
  local seq = seq_with_id(id)
  return seq and get_job(seq)
end

return {
  MAX_INLINE_BYTES = MAX_INLINE_BYTES,
  ready_member = ready_member,
  finished_member = finished_member,
  slice = slice,
  split = split,
  find_stored = find_stored,
  view_job = view_job,
  get_job = get_job,
  seq_with_id = seq_with_id,
  job_with_id = job_with_id,
}
