-- The counters of a partition, which `state` holds as a MessagePack array. New fields go to the end.
local NEVER = 2 ^ 53 - 1
-- The value of `state` after the queue has become a plain channel.
local DISOWNED = 'disowned'

local state, stored_state, last_seq

local function decode_state(stored)
  local values = cmsgpack.unpack(stored)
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
  }
end

local function workers_group() return string.match(lock_key, '}:lease:(.*)$') end

-- Takes the partition, also after Redis has lost it. The store starts at the group's position, and leaves the group
-- there, so that no trimmer deletes a record. Returns false if other workers have taken the partition first.
local function create_state()
  if redis.call('EXISTS', lock_key) == 1 and redis.call('HGET', lock_key, 'member') ~= STORE_OWNER then return false end
  local group, start = workers_group(), nil
  for _, each in ipairs(groups_of(log_key)) do
    if each.name == group then start = each.seq end
  end
  write('UNLINK', records_key, index_key)
  write('HSET', lock_key, 'member', STORE_OWNER)
  write('SADD', groups_key, group)
  if not start then write('XGROUP', 'CREATE', log_key, group, '0', 'MKSTREAM')
  elseif start > last_seq then write('XGROUP', 'SETID', log_key, group, '0') end
  start = start and start <= last_seq and start or 0
  -- A long member keeps Redis from storing a small set as a list, which it would search linearly.
  write('ZADD', index_key, '0', string.rep('~', 65))
  flush()
  state = {
    cursor = start, counts = { 0, 0, 0, 0, 0, 0, 0 }, sequence = 0, token = 0, priorities = 0, contested = 0, lower = 0,
    wake_at = NEVER, forget_at = NEVER, keep_ms = KEEP_FINISHED_MS, keep_count = KEEP_FINISHED_COUNT, freed = start,
    swept = 0, is_touched = start > 0,
  }
  return true
end

-- Returns false if the store does not own the partition, or if this is a lean script and the full one is needed.
local function load_state()
  local stored = redis.call('MGET', state_key, end_key)
  stored_state, last_seq = stored[1], tonumber(stored[2]) or 0
  if stored_state == DISOWNED then return false end
  state = stored_state and decode_state(stored_state)
  if IS_LEAN then return state and not state.extension and state.cursor == last_seq end
  if IS_FULL then return (state and state.cursor <= last_seq or create_state()) and features.open(state) end
end

local function write_state()
  local packed = cmsgpack.pack({
    state.cursor, state.counts, state.sequence, state.token, state.priorities, state.contested, state.lower, state.wake_at,
    state.forget_at, state.keep_ms, state.keep_count, state.freed, state.swept, state.is_touched,
    state.purged_token or false, state.recent or false, state.extension,
  })
  if packed ~= stored_state then write('SET', state_key, packed) end
  stored_state = packed
end

-- Reserves consecutive turns, and returns the first.
local function next_turns(count)
  state.sequence = state.sequence + count
  return state.sequence - count + 1
end
