/**
 * The Lua functions that move new jobs from the stream to the ready list and the key queues.
 *
 * Jobs without a key are indexed only as they are claimed. While jobs have keys, indexing looks ahead until `LOOKAHEAD`
 * keys are ready. It so passes the backlog of a few keys, and leaves a backlog of many keys in the stream.
 */
export const INDEXING_LUA = `
local LOOKAHEAD, MAX_INDEXED, MAX_STEP, MAX_READ_BYTES = 1000, 1000, 250, 4194304
-- By seq, the stream entries that this script has read.
local entries = {}
-- The jobs of this script's claim: their seqs in turn, and the claim itself.
local taken_seqs, taken_jobs = {}, {}

local function needs_index(count)
  return state.cursor < last and state.ready < (state.keyed == 1 and max(count, LOOKAHEAD) or max(count, 1))
end

-- Moves the cursor past up to count jobs. Returns their seqs and bytes.
local function read_next(count)
  local found = redis.call('XRANGE', log, text(state.cursor + 1), '+', 'COUNT', text(count))
  local seqs, bytes, before = {}, 1, state.cursor
  local last_id = #found > 0 and found[#found][1]
  local has_gaps = last_id and seq_of(last_id) ~= before + #found
  for at = 1, #found do
    local entry = found[at]
    local seq = has_gaps and seq_of(entry[1]) or before + at
    seqs[at], entries[seq], bytes = seq, entry, bytes + #entry[2][2]
  end
  state.cursor = #found < count and last or seqs[#seqs]
  state.cursorMs = last_id and seqs[#seqs] == state.cursor and time_of(last_id) or now
  state.step = max(1, min(MAX_STEP, 4 * state.step, floor(MAX_READ_BYTES * #seqs / bytes)))
  return seqs, bytes
end

-- Drops the jobs that were finished before the group was migrated.
local function without_finished(seqs)
  local ranges, at, rest = decoded(state_key, 'finished', cjson.decode, redis.call('HGET', state_key, 'finished')), 1, {}
  for _, seq in ipairs(seqs) do
    while ranges[at] and ranges[at + 1] < seq do at = at + 2 end
    if ranges[at] and ranges[at] <= seq then state.skipped = state.skipped - 1 else rest[#rest + 1] = seq end
  end
  if state.cursor >= ranges[#ranges] then state.skipped = 0 end
  if state.skipped == 0 then delete_fields(state_key, { 'finished' }) end
  return rest
end

local function index_jobs(seqs, count, is_ordered)
  local name_at, names, items, length, taken = {}, {}, {}, 0, #taken_seqs
  for at = 1, is_ordered and #seqs or 0 do
    local fields = entries[seqs[at]][2]
    if fields[3] == 'key' then
      name_at[at] = queue_name(fields[4])
      names[#names + 1] = name_at[at]
    end
  end
  load_queues(names)
  count_all_open(seqs, 1)
  for at = 1, #seqs do
    local seq, name = seqs[at], name_at[at]
    if name and state.ready == 0 and taken < count and lease_single(name, seq) then -- Nothing is ahead of it.
      taken, taken_seqs[taken + 1], taken_jobs[seq] = taken + 1, seq, name
    elseif name then
      local queue = queue_of(name)
      if is_empty(queue) then items[#items + 1], state.ready = name, state.ready + 1 end
      append_job(queue, name, seq)
    else
      length = length + 1
      if name_at[at + 1] or seqs[at + 1] ~= seq + 1 then
        items[#items + 1], state.ready, length = range_item(seq - length + 1, length), state.ready + length, 0
      end
    end
  end
  push_back(ready_key, items)
  state.keyed = #names > 0 and 1 or 0
end

-- Indexes enough for a claim of count jobs, within the limits of one script.
local function index(count, is_ordered)
  local indexed, bytes = 0, 0
  while needs_index(count) and indexed < MAX_INDEXED and bytes < MAX_READ_BYTES do
    local step = state.keyed == 1 and state.step or min(state.step, max(count - state.ready, 16))
    local seqs, read_bytes = read_next(step)
    index_jobs(state.skipped > 0 and without_finished(seqs) or seqs, count, is_ordered)
    indexed, bytes = indexed + step, bytes + read_bytes
  end
end
`;
