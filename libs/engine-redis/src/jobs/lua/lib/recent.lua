-- A cache of the latest batches as their senders encoded them. Passing an entry through Lua costs more than leasing its
-- job, so a claim returns a whole batch instead if it has leased enough of it.
--
-- `recent` is a hash from a slot to a batch, and expires soon. `state.recent` lists the first seq, the last seq and the
-- slot of each batch, oldest first.
local records = require('lib.records')
local states = require('lib.states')
local storage = require('lib.storage')

local now = storage.now
local state = require('lib.partition').state

local MAX_BATCHES, MIN_BATCH_JOBS, MAX_BATCH_BYTES, RECENT_MS = 32, 8, 65536, 1000
local BATCH_FORMAT, BATCH_SIZE = '>ddc1', 17

-- Call it before the batch is indexed. Only workers that keep up would get to it in time.
local function keep_batch(first, last, batch)
  local count, has_workers = last - first + 1, state.token > (now - RECENT_MS) * 1000
  if count < MIN_BATCH_JOBS or #batch > MAX_BATCH_BYTES or not has_workers then return end
  if state.counts[states.WAITING] > MAX_BATCHES * count then return end
  local listed = state.recent or ''
  local slot = string.char(#listed / BATCH_SIZE)
  if #listed == MAX_BATCHES * BATCH_SIZE then
    slot, listed = string.sub(listed, BATCH_SIZE, BATCH_SIZE), string.sub(listed, BATCH_SIZE + 1)
  end
  state.recent = listed .. struct.pack(BATCH_FORMAT, first, last, slot)
  storage.write('HSET', storage.recent_key, slot, batch)
  storage.write('PEXPIRE', storage.recent_key, storage.text(RECENT_MS))
end

-- Takes jobs and spans in the order of their seqs. Returns { first offset, count, time, batch } for each batch of which
-- they are more than a quarter, and the jobs and spans that are in none of those.
local function find_batches(wanted)
  local batches, others, listed, at = {}, {}, state.recent or '', 1
  for position = 1, #listed, BATCH_SIZE do
    local first, last, slot = struct.unpack(BATCH_FORMAT, listed, position)
    while wanted[at] and wanted[at].seq < first do
      others[#others + 1], at = wanted[at], at + 1
    end
    local after, count = at, 0
    while wanted[after] and wanted[after].seq <= last do
      after, count = after + 1, count + records.size_of(wanted[after])
    end
    local batch = 4 * count > last - first + 1 and redis.call('HGET', storage.recent_key, slot)
    if batch then
      batches[#batches + 1], at = { first - 1, last - first + 1, wanted[at].written_at, batch }, after
    end
  end
  for rest = at, #wanted do
    others[#others + 1] = wanted[rest]
  end
  return batches, others
end

return { keep_batch = keep_batch, find_batches = find_batches }
