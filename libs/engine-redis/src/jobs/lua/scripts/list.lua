-- Lists jobs, as far as one step reaches.
-- Arguments: `id`, `oldest` or `newest`; the states, one byte each; the kind, tenant and set, each 0 for all; the start of
-- the ids; 1 to include stack traces; the limit; the number of jobs to skip; where to continue. That is the previous id
-- ('' at first) for the order `id`, and otherwise the first seq. Last, the bytes of records to include.
-- Result: { the jobs, where to continue or 0, the number of jobs that remain to be skipped, the bytes that remain, lists
-- of entries }. A job of the same span as the previous one takes two values instead of one: its offset and its id.
local constants = require('constants')
local reading = require('lib.reading')
local records = require('lib.records')
local request = require('lib.request')
local spans = require('lib.spans')
local storage = require('lib.storage')

local args = request.args

local order, state_bytes, kind, tenant, set, prefix, with_stacks, limit, skip, from, bytes_left = unpack(args)
local is_unscoped = kind == 0 and tenant == 0 and set == 0
local job_states, is_wanted, found = { string.byte(state_bytes, 1, -1) }, {}, {}
local found_count, previous, record_seqs = 0, nil, {}
for _, job_state in ipairs(job_states) do
  is_wanted[job_state] = true
end

-- Skips a number of listed jobs, and returns true, unless fewer remain to be skipped.
local function skips(count)
  if count > skip then return false end
  skip = skip - count
  return true
end

-- Returns true when the list is full.
local function collect(seq)
  local job = spans.find_stored(seq)
  if is_wanted[job.state] and reading.is_in_scope(job, kind, tenant, set) and not skips(1) then
    local extra, at = records.extra_of(job), seq - job.seq + 1
    if job == previous then
      found[#found + 1], found[#found + 2] = seq - 1, extra.ids and extra.ids[at] or ''
    else
      found[#found + 1] = reading.describe(spans.view_job(seq), false, false, with_stacks == 1)
    end
    found_count, previous = found_count + 1, job
    if bytes_left > 0 and records.needs_record(job) then
      bytes_left = bytes_left - (extra.sizes and extra.sizes[at] or job.bytes)
      if bytes_left >= 0 then record_seqs[#record_seqs + 1] = seq end
    end
  end
  return found_count == limit
end

-- Returns a list of entries for each run of consecutive seqs.
local function read_entries(seqs)
  local runs, first = {}, 1
  table.sort(seqs)
  for at, seq in ipairs(seqs) do
    if seqs[at + 1] ~= seq + 1 then
      runs[#runs + 1] = redis.call('XRANGE', storage.log_key, storage.text(seqs[first]), storage.text(seq))
      first = at + 1
    end
  end
  return runs
end

local function scan_ids()
  local count = math.min(#job_states == 7 and is_unscoped and skip + limit or storage.STEP_JOBS, storage.STEP_JOBS)
  local first, after =
    from == '' and '[n' .. prefix or '(n' .. from, prefix == '' and constants.INTERNAL_PREFIX or prefix .. '\255'
  local ids = redis.call('ZRANGEBYLEX', storage.index_key, first, '(n' .. after, 'LIMIT', '0', storage.text(count))
  for at = 1, #ids do
    ids[at] = string.sub(ids[at], 2)
  end
  for _, id in ipairs(ids) do
    if collect(spans.seq_with_id(id)) then return id end
  end
  return #ids == count and ids[count] or 0
end

return request.respond(function()
  local next_from = order == 'id' and scan_ids()
    or reading.scan(job_states, from, order == 'newest', collect, is_unscoped and skip > 0 and skips)
  return { found, next_from, skip, math.max(0, bytes_left), read_entries(record_seqs) }
end)
