-- The counters of a partition, which `state` holds as a MessagePack array. New fields go to the end.
-- A cache that shares the database deletes every string key when it is cleared, so `records` has a copy.
local constants = require('constants')
local pending = require('lib.pending')
local storage = require('lib.storage')

-- The value of `state` after the queue has become a plain channel.
local DISOWNED = 'disowned'
-- Every index has this member. Its length keeps Redis from storing a small set as a list, which it would search linearly.
local INDEX_MARK = '~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~'
-- The first byte of a MessagePack array of 16 values or more.
local ARRAY_16 = 220

-- Most tracked queues use the extension only for the retention of failed jobs. It is then dormant: it stays encoded, and
-- the core calls no hooks. An 18th value marks that. Without the mark, the extension is decoded as usual.
local DORMANT_HEAD, CORE_VALUES = '\220\0\18', 16

local function decode_dormant(stored, rest_at, ...) return { ... }, string.sub(stored, rest_at + 1) end

local function decode_values(stored)
  if string.sub(stored, 1, 3) == DORMANT_HEAD then
    return decode_dormant(stored, cmsgpack.unpack_limit(stored, CORE_VALUES, 3))
  end
  -- Without the head of the array, the table is created at its final size.
  return { cmsgpack.unpack(string.sub(stored, string.byte(stored) == ARRAY_16 and 4 or 2)) }
end

local function decode_state(stored)
  local values, dormant = decode_values(stored)
  return {
    cursor = values[1], -- The last seq that was indexed.
    counts = values[2], -- The number of jobs in each state.
    sequence = values[3], -- The last turn.
    token = values[4], -- The last token.
    priorities = values[5], -- A bit for each priority that a job has had.
    contested = values[6], -- The picks since the last one that went to a lower priority.
    lower = values[7], -- The priority of that pick.
    wake_at = values[8], -- No job is due and no lease ends before this time.
    forget_at = values[9], -- No finished job reaches its age limit before this time.
    keep_ms = values[10],
    keep_count = values[11],
    freed = values[12], -- The highest seq whose job no longer needs its record.
    swept = values[13], -- Up to this seq, the log holds only records that jobs need.
    is_touched = values[14], -- The records no longer tell the whole state.
    purged_token = values[15], -- The last token at the latest purge. Absent before one.
    recent = values[16], -- The directory of the cached batches, if any.
    extension = values[17], -- See features/extension.lua. Absent until the partition has used a feature.
    dormant = dormant, -- In place of `extension`: its bytes and those of the mark.
  }
end

local stored_state, stored_end = unpack(redis.call('MGET', storage.state_key, storage.end_key))
local stored_copy = redis.call('HGET', storage.records_key, constants.STATE_COPY)
local found = stored_state or stored_copy
local state = found and found ~= DISOWNED and decode_state(found)
if state and not stored_state then
  -- The copy may lack timers that were added after it was written.
  state.wake_at, state.forget_at = math.min(state.wake_at, storage.now), math.min(state.forget_at, storage.now)
  if not require('lib.recovery').is_current(state) then state = nil end
end
local last_seq = tonumber(stored_end or require('stream').restore_end(storage.end_key, state and state.cursor or 0)) or 0
-- Without a state of this log, `open` fills the table.
if not state or state.cursor > last_seq then state = {} end

local function report_lost(key)
  error(redis.error_reply('NOINDEX the key ' .. key .. ' was deleted or evicted, so no job can start'))
end

-- Without the index no job would start, and the sweep would delete the records of unfinished ones.
local function require_index()
  if redis.call('ZSCORE', storage.index_key, INDEX_MARK) then return end
  if state.extension or math.max(unpack(state.counts)) > 0 then report_lost(storage.index_key) end
  storage.write('ZADD', storage.index_key, '0', INDEX_MARK)
end

-- Call it before any use of the state. Returns false if the store does not own the partition.
local function open()
  if state.cursor then
    require_index()
    if not (stored_copy or require('lib.recovery').has_records()) then report_lost(storage.records_key) end
    return true
  end
  local created = found ~= DISOWNED and require('lib.ownership').take(last_seq, INDEX_MARK)
  if not created then return false end
  stored_copy = nil
  for name, value in pairs(created) do
    state[name] = value
  end
  return true
end

-- Makes this step write even without a change, so that WAITAOF after a repeated call also waits for the earlier one.
local function force_write() stored_state = nil end

local function write_state()
  local packed = cmsgpack.pack({
    state.cursor,
    state.counts,
    state.sequence,
    state.token,
    state.priorities,
    state.contested,
    state.lower,
    state.wake_at,
    state.forget_at,
    state.keep_ms,
    state.keep_count,
    state.freed,
    state.swept,
    state.is_touched,
    state.purged_token or false,
    state.recent or false,
    state.extension,
  })
  if state.dormant then packed = DORMANT_HEAD .. string.sub(packed, 4) .. state.dormant end
  if packed ~= stored_state then storage.write('SET', storage.state_key, packed) end
  if packed ~= stored_copy then pending.fields[constants.STATE_COPY] = packed end
  stored_state, stored_copy = packed, packed
end

-- Reserves consecutive turns, and returns the first.
local function next_turns(count)
  state.sequence = state.sequence + count
  return state.sequence - count + 1
end

return {
  state = state,
  DISOWNED = DISOWNED,
  last_seq = last_seq,
  open = open,
  force_write = force_write,
  write_state = write_state,
  next_turns = next_turns,
}
