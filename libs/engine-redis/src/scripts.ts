import { script, senderScript, workerScript } from './script.js';

/** What a channel's hash holds, in the order of answers. */
export const ABOUT_FIELDS = ['partitions', 'retentionMs', 'brief', 'work'] as const;

/**
 * Makes a channel if it is missing. Keys: about. Arguments: partitions, retention ms, `1` for one whose messages are worth
 * little once they were read, `1` for jobs. Answers the four as they are.
 */
export const MAKE = workerScript(`
for at, name in ipairs({ 'partitions', 'retentionMs', 'brief' }) do redis.call('HSETNX', KEYS[1], name, ARGV[at]) end
-- Once a queue, always a queue: who made it may not have known.
if ARGV[4] == '1' then redis.call('HSET', KEYS[1], 'work', 1) end
return redis.call('HMGET', KEYS[1], '${ABOUT_FIELDS.join("', '")}')`);

/**
 * Appends a batch once, however often it is sent. Keys: log, end, due, sender, ids, groups. Arguments: number of the batch, sender,
 * retention ms (0: jobs), how many messages it has if they are to go with the word that they are there (0: the word alone);
 * then for each message its time (0: now), the number of its fields (for one that is sent once also its window in ms, and its
 * id), its fields. Answers how many are delayed.
 */
const APPEND_BODY = `
if tonumber(ARGV[1]) <= tonumber(redis.call('GET', KEYS[4]) or 0) then
  redis.call('PEXPIRE', KEYS[4], 600000) -- A write: WAITAOF then waits for what was written before as well.
  return 0
end
-- Checked before the first write: an error does not undo what a script has written.
if not redis.acl_check_cmd('PUBLISH', KEYS[1], '') then
  return redis.error_reply('NOPERM this user may not publish to the channel ' .. KEYS[1] .. ' (ACL rule: +publish &'
    .. string.match(KEYS[1], '^[^{]*') .. '*)')
end
local now, place = now_ms(), end_of(KEYS[2])
local before, late, at, time = place, 0, 5, '-' .. text(now)
while at <= #ARGV do
  local count, window, id = tonumber(ARGV[at + 1])
  if not count then
    count, window, id = string.match(ARGV[at + 1], '^(%d+) (%d+) (.*)$')
    count = tonumber(count)
  end
  if id and not is_first(KEYS[5], now, id, window) then -- It is there already.
  elseif tonumber(ARGV[at]) > now then
    late = late + 1
    local order = struct.pack('>I8I4', tonumber(ARGV[1]), late) .. ARGV[2]
    redis.call('ZADD', KEYS[3], ARGV[at], order .. cmsgpack.pack({ unpack(ARGV, at + 2, at + 1 + count) }))
  else
    place = place + 1
    local entry = text(place) .. time
    if not redis.call('XADD', KEYS[1], 'NOMKSTREAM', entry, unpack(ARGV, at + 2, at + 1 + count)) then
      restore_groups(KEYS[1], KEYS[6], place - 1)
      redis.call('XADD', KEYS[1], entry, unpack(ARGV, at + 2, at + 1 + count))
    end
  end
  at = at + 2 + count
end
redis.call('SET', KEYS[4], ARGV[1], 'PX', 600000)
if place > before then
  redis.call('SET', KEYS[2], text(place))
  expire(KEYS[1], KEYS[3], ARGV[3])
end
local word = late > 0 and 'delayed' or ''
if place > before and place - before == tonumber(ARGV[4]) then word = cmsgpack.pack(text(before), text(now), ARGV) end
redis.call('PUBLISH', KEYS[1], word)
return late`;

export const APPEND = senderScript(APPEND_BODY);

/** {@link APPEND} for the messages that workers need in order to drain a full Redis. */
export const APPEND_WHEN_FULL = workerScript(APPEND_BODY);

/** Fails with `OOM` when Redis is at `maxmemory`. Keys: any key on the node in question. */
export const CHECK_MEMORY = senderScript('return 1');

/** Bytes before the fields of a delayed message: what keeps their order, and the sender. */
export const SENDER_LENGTH = 12;

/**
 * Appends the delayed messages whose time has come, 100 at a time. Keys: log, end, due, groups. Arguments: retention ms (0: jobs),
 * the reader's cursor (offset, time). Returns the end of the log, the ms until the next one is due (-1: there is none), the
 * current time, and 1 if the log was truncated before the cursor.
 */
export const FIRE = workerScript(`
local now, place = now_ms(), end_of(KEYS[2])
local due = redis.call('ZRANGEBYSCORE', KEYS[3], '-inf', now, 'LIMIT', 0, 100)
if #due > 0 then restore_groups(KEYS[1], KEYS[4], place) end
for _, message in ipairs(due) do
  place = place + 1
  local fields = cmsgpack.unpack(string.sub(message, ${12 + SENDER_LENGTH + 1}))
  redis.call('XADD', KEYS[1], text(place) .. '-' .. text(now), unpack(fields))
end
if #due > 0 then
  redis.call('ZREMRANGEBYRANK', KEYS[3], 0, #due - 1)
  redis.call('SET', KEYS[2], text(place))
  expire(KEYS[1], KEYS[3], ARGV[1])
  redis.call('PUBLISH', KEYS[1], '')
end
local following = redis.call('ZRANGE', KEYS[3], 0, 0, 'WITHSCORES')[2]
local truncated = is_truncated(KEYS[1], place, ARGV[2], ARGV[3])
return { place, following and math.max(0, tonumber(following) - now) or -1, now, truncated and 1 or 0 }`);

/**
 * Finds where a reader without a group resumes after a truncation: at its position, or at the first entry written after
 * its cursor's time if that comes earlier. Keys: log, end. Arguments: position, time. Returns the new cursor.
 */
export const REWIND = script(`
local first_new = find(KEYS[1], ARGV[2] + 1)
local place = math.min(tonumber(ARGV[1]), first_new and first_new - 1 or end_of(KEYS[2]))
return { place, time_at(KEYS[1], place) }`);

/** Keys: log. Arguments: offset. Returns the time for a cursor at that offset. */
export const CURSOR_TIME = script(`
return time_at(KEYS[1], tonumber(ARGV[1]))`);

/** Where a log begins and ends. Keys: log, end. Returns the oldest offset, the next offset and its cursor time. */
export const ENDS = script(`
local place, first = end_of(KEYS[2]), first_from(KEYS[1], 0)
return { first and place_of(first) - 1 or place, place, time_at(KEYS[1], place) }`);

/** Keys: log, end, lease. Arguments: group. Answers how many messages it has not finished; delayed ones do not count. */
export const LAG = script(`
local first, position = first_from(KEYS[1], 0), 0
for _, group in ipairs(groups_of(KEYS[1])) do
  if group.name == ARGV[1] then position = group.place end
end
if not first then return 0 end
return math.max(0, lag_behind(position, first, end_of(KEYS[2])) - finished_behind(KEYS[3], position))`);

/**
 * What a partition holds. Keys: log, end, due; what the leases of its groups begin with. Answers how many messages; when the
 * last one came, ms since 1970 (`0`: it is not known any more); how many are delayed; when the first of them is due (`0`:
 * there are none); the offset of the next message; then each group's name, and how many messages it has not finished.
 */
export const HOLDS = script(`
local last, first = '0', first_from(KEYS[1], 0)
local about = redis.pcall('XINFO', 'STREAM', KEYS[1])
for at = 1, about.err and 0 or #about, 2 do
  if about[at] == 'last-generated-id' then last = text(time_of(about[at + 1])) end
end
local due = redis.call('ZRANGE', KEYS[3], 0, 0, 'WITHSCORES')[2] or '0'
local holds = { redis.call('XLEN', KEYS[1]), last, redis.call('ZCARD', KEYS[3]), due, end_of(KEYS[2]) }
for _, group in ipairs(groups_of(KEYS[1])) do
  holds[#holds + 1] = group.name
  local lag = first and lag_behind(group.place, first, end_of(KEYS[2])) or 0
  holds[#holds + 1] = math.max(0, lag - finished_behind(KEYS[4] .. group.name, group.place))
end
return holds`);

/** Keys: log. Arguments: ms since 1970. Answers the offset of the first message at or after it, -1 when all are older. */
export const FIND = script(`
return (find(KEYS[1], tonumber(ARGV[1])) or 0) - 1`);

/** Makes a group known that is not. Keys: log, end, groups. Arguments: group, `earliest` or `latest`. */
export const JOIN = workerScript(`
restore_groups(KEYS[1], KEYS[3], end_of(KEYS[2]))
local is_new = redis.call('SADD', KEYS[3], ARGV[1]) == 1
local place = is_new and ARGV[2] == 'latest' and end_of(KEYS[2]) or 0
local made = redis.pcall('XGROUP', 'CREATE', KEYS[1], ARGV[1], up_to(place), 'MKSTREAM', 'ENTRIESREAD', text(place))
if made.err and not string.find(made.err, 'BUSYGROUP') then return made end
return 1`);

/**
 * Takes a partition for a member of a group, unless another has it. Keys: log, lease, end, groups. Arguments: group, member, lease ms.
 * Answers fencing number (`0`: another has it), position, what is known behind it, and how many members died since it moved,
 * or its first message failed; then the cursor time of the position, and 1 if this member was also the previous owner.
 */
export const TAKE = workerScript(`
local now = now_ms()
local member, until_ms, fence, progress, died =
  unpack(redis.call('HMGET', KEYS[2], 'member', 'untilMs', 'fence', 'progress', 'died'))
if member and member ~= ARGV[2] and tonumber(until_ms) > now then return { '0' } end
-- Higher than any before, also when the key was lost.
fence = text(math.max(tonumber(fence or 0) + 1, now))
died = tonumber(died or 0) + (member and member ~= ARGV[2] and 1 or 0)
redis.call('HSET', KEYS[2], 'member', ARGV[2], 'untilMs', text(now + ARGV[3]), 'fence', fence, 'died', died)
restore_groups(KEYS[1], KEYS[4], end_of(KEYS[3]))
redis.call('SADD', KEYS[4], ARGV[1])
local stored
for _, group in ipairs(groups_of(KEYS[1])) do
  if group.name == ARGV[1] then stored = group.place end
end
-- After a loss of data the group may be missing, or an older release may have committed a position past the end.
local position = math.min(stored or 0, end_of(KEYS[3]))
if position ~= stored then set_position(KEYS[1], ARGV[1], position) end
return { fence, text(position), progress or '', tostring(died), time_at(KEYS[1], position), member == ARGV[2] and 1 or 0 }`);

/**
 * Keeps a partition, or gives it back, and notes what is finished; nothing of it for who lost it. Keys: log, lease, end, groups.
 * Arguments: group, fencing number, lease ms (0: gives it back), position (empty: as it was), what is known behind it (empty:
 * as it was), where to tell that it is free, the reader's cursor (offset, time).
 * Returns 1; 0 if the lease is lost; -1 if the log was truncated, which releases the lease and commits nothing.
 */
export const KEEP = workerScript(`
local is_owner = redis.call('HGET', KEYS[2], 'fence') == ARGV[2]
local function release()
  redis.call('HDEL', KEYS[2], 'member', 'untilMs')
  redis.call('PUBLISH', ARGV[6], '')
end
if is_truncated(KEYS[1], end_of(KEYS[3]), ARGV[7], ARGV[8]) then
  if is_owner then release() end
  return -1
end
if not is_owner then return 0 end
if ARGV[4] ~= '' then
  restore_groups(KEYS[1], KEYS[4], end_of(KEYS[3]))
  set_position(KEYS[1], ARGV[1], tonumber(ARGV[4]))
  redis.call('HSET', KEYS[2], 'died', 0)
end
if ARGV[5] ~= '' then redis.call('HSET', KEYS[2], 'progress', ARGV[5]) end
if ARGV[3] == '0' then release()
else redis.call('HSET', KEYS[2], 'untilMs', text(now_ms() + ARGV[3]))
end
return 1`);

/**
 * Says that a member lives, or that it leaves; tells the others when that is new. Keys: members. Arguments: member, lease
 * ms (0: leaves). Answers who lives.
 */
export const MEMBERS = workerScript(`
local now = now_ms()
local gone = redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', now)
if ARGV[2] == '0' then gone = gone + redis.call('ZREM', KEYS[1], ARGV[1])
else
  gone = gone + redis.call('ZADD', KEYS[1], text(now + ARGV[2]), ARGV[1])
  redis.call('PEXPIRE', KEYS[1], ARGV[2] * 2)
end
if gone > 0 then redis.call('PUBLISH', KEYS[1], '') end
return redis.call('ZRANGE', KEYS[1], 0, -1)`);

/**
 * Drops what is too old, and what every group has and nobody is promised any more. Keys: log, end, due, groups. Arguments: retention
 * ms; for what every group has: ms, and messages, that are kept all the same; `1`: that without groups as well; bytes of
 * memory that these messages may take (0: any); of jobs: ms after which the log goes away once all are done (0: no jobs),
 * none of which is ever too old. Answers how many went.
 */
export const TRIM = workerScript(`
local first, groups = first_from(KEYS[1], 0), groups_of(KEYS[1])
record_groups(KEYS[1], KEYS[4], groups)
if not first then return 0 end
local now, keep = now_ms(), place_of(first)
local function since(age)
  if time_of(first) >= now - age then return place_of(first) end
  return find(KEYS[1], now - age) or end_of(KEYS[2]) + 1
end
-- Some managed services have no MEMORY USAGE. The newest entries then serve as a sample.
local function entry_bytes(log)
  local total = redis.pcall('MEMORY', 'USAGE', log)
  if type(total) == 'number' then return total / redis.call('XLEN', log) end
  local sample, bytes = redis.call('XREVRANGE', log, '+', '-', 'COUNT', 8), 0
  for _, entry in ipairs(sample) do
    for _, field in ipairs(entry[2]) do bytes = bytes + #field end
  end
  return bytes / #sample
end
local had = end_of(KEYS[2])
for _, group in ipairs(groups) do had = math.min(had, group.place) end
if ARGV[6] == '0' then keep = math.max(keep, since(tonumber(ARGV[1])))
else expire(KEYS[1], KEYS[3], #groups > 0 and had == end_of(KEYS[2]) and ARGV[6] or '0')
end
if #groups > 0 or ARGV[4] == '1' then
  local most = tonumber(ARGV[3])
  if ARGV[5] ~= '0' then -- As many as fit if all are as large as the average.
    local each = entry_bytes(KEYS[1])
    most = math.min(most, math.floor(tonumber(ARGV[5]) / each))
  end
  local free = math.max(since(tonumber(ARGV[2])), end_of(KEYS[2]) - most + 1)
  keep = math.max(keep, math.min(had + 1, free))
end
return redis.call('XTRIM', KEYS[1], 'MINID', text(keep) .. '-0')`);

/**
 * Takes a key that nobody has, or keeps it. Keys: the key. Arguments: holder, lease ms. Answers `new` when it is the
 * holder's, `running` when it is another's, `done` when it was handled.
 */
export const CLAIM = workerScript(`
local holder = redis.call('GET', KEYS[1])
if holder == 'done' then return 'done' end
if holder and holder ~= ARGV[1] then return 'running' end
redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
return 'new'`);

/** Marks a key as handled. Keys: the key. Arguments: ms to remember it. */
export const MARK_DONE = workerScript(`return redis.call('SET', KEYS[1], 'done', 'PX', ARGV[1])`);

/** Gives a key back. Keys: the key. Arguments: holder. */
export const UNCLAIM = workerScript(`
if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end
return 1`);

/**
 * Takes a place of a rate when fewer than `count` were taken in the last `perMs`. Keys: the times of the newest places, the
 * oldest first. Arguments: count, perMs. Answers whether it did (1), and in how many ms the next one is free (0: now).
 */
export const TAKE_PLACE = workerScript(`
local now, count = now_ms(), tonumber(ARGV[1])
local function left_ms()
  local oldest = redis.call('LINDEX', KEYS[1], -count)
  return oldest and math.max(0, tonumber(oldest) + ARGV[2] - now) or 0
end
local left = left_ms()
if left > 0 then return { 0, left } end
redis.call('RPUSH', KEYS[1], text(now))
redis.call('LTRIM', KEYS[1], -count, -1)
redis.call('PEXPIRE', KEYS[1], ARGV[2])
return { 1, left_ms() }`);

/**
 * Restores a channel's settings if Redis has lost them, and raises its partition count to the one that the caller uses.
 * Keys and arguments: as {@link MAKE}. Returns the stored partition count.
 */
export const RESTORE = workerScript(`
local stored = tonumber(redis.call('HGET', KEYS[1], 'partitions') or 0)
if stored < tonumber(ARGV[1]) then redis.call('HSET', KEYS[1], 'partitions', ARGV[1]) end
redis.call('HSETNX', KEYS[1], 'retentionMs', ARGV[2])
redis.call('HSETNX', KEYS[1], 'brief', ARGV[3])
if ARGV[4] == '1' then redis.call('HSETNX', KEYS[1], 'work', 1) end
return math.max(stored, tonumber(ARGV[1]))`);
