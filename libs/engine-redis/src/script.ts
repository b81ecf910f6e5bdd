import { createHash } from 'node:crypto';

/** A Lua script, which Redis runs atomically. */
export interface Script {
  readonly lua: string;
  readonly sha: string;
}

/** The owner of every partition of a group that has a lease index; see group/lease-index.ts. */
export const LEASED = 'leases';

/** The owner of every partition of the job store. It never expires, so workers of every release wait for it. */
export const STORE_OWNER = 'job-store';

/** The field of `jobs:records` that holds a copy of `jobs:state`. */
export const STATE_COPY = 'C';

/** The part of {@link PRELUDE} that an append needs. */
export const APPEND_PRELUDE = `
local function text(number) return string.format('%.0f', number) end
local function corrupt(key, field)
  local place = field and 'the field ' .. string.gsub(field, '[^ -~]', '?') .. ' of ' .. key or key
  error(redis.error_reply('ERR ' .. place .. ' is corrupt'))
end
-- A cache that shares the database deletes every string key when it is cleared. The stream knows its last seq, unless it
-- has expired since its last entry. The groups then know how far they have read.
local function restore_end(key, seq)
  local base = string.sub(key, 1, -4)
  local function raise(position) seq = math.max(seq, tonumber(string.match(position or '', '%d+') or 0)) end
  local function raise_to_field(about, name)
    for at = 1, #about, 2 do
      if about[at] == name then raise(about[at + 1]) end
    end
  end
  local has_log = redis.call('EXISTS', base .. 'log') == 1
  -- A new partition has no end either, and must work for a user who lacks these commands.
  local about = has_log and redis.pcall('XINFO', 'STREAM', base .. 'log') or {}
  raise_to_field(about, 'last-generated-id')
  if about.err then
    for _, entry in ipairs(redis.pcall('XREVRANGE', base .. 'log', '+', '-', 'COUNT', '1')) do raise(entry[1]) end
  end
  if has_log and (seq == 0 or about.err) then
    for _, group in ipairs(redis.pcall('XINFO', 'GROUPS', base .. 'log')) do raise_to_field(group, 'last-delivered-id') end
  elseif seq == 0 then
    for _, name in ipairs(redis.call('SMEMBERS', base .. 'groups')) do
      for _, position in ipairs(redis.call('HMGET', base .. 'lease:' .. name, 'progress', 'cursor')) do raise(position) end
    end
  end
  if seq > 0 then redis.pcall('SET', key, text(seq)) end -- The user may only be allowed to read.
  return seq
end
local function end_of(key) return tonumber(redis.call('GET', key) or restore_end(key, 0)) or corrupt(key) end
local function up_to(seq) return text(seq) .. '-18446744073709551615' end
-- The seq before the first entry that the stream ever had. It is above 0 if the stream has expired and was re-created.
local function created_at(log, last)
  local about = redis.pcall('XINFO', 'STREAM', log)
  for at = 1, about.err and 0 or #about, 2 do
    if about[at] == 'entries-added' then return last - about[at + 1] end
  end
end
-- Redis computes a group's lag, which autoscalers read, from this count and that of the entries of the present stream.
-- A group whose lag is right gives the stream's origin without XINFO STREAM, which copies two entries of any size.
local function entries_read(log, name, seq)
  if redis.call('EXISTS', log) == 0 then return '0' end
  local last, origin = end_of(string.sub(log, 1, -4) .. 'end'), nil
  for _, fields in ipairs(redis.pcall('XINFO', 'GROUPS', log)) do
    local group = {}
    for at = 1, #fields, 2 do group[fields[at]] = fields[at + 1] end
    local position, read = tonumber(string.match(group['last-delivered-id'], '^%d+')), group['entries-read']
    if group.name == name and read and (not group.lag or group.lag == last - position) then origin = position - read end
  end
  return text(math.max(0, seq - (origin or created_at(log, last) or 0)))
end
local function set_position(log, group, seq)
  local read = entries_read(log, group, seq)
  local set = redis.pcall('XGROUP', 'SETID', log, group, up_to(seq), 'ENTRIESREAD', read)
  if set.err then redis.call('XGROUP', 'CREATE', log, group, up_to(seq), 'MKSTREAM', 'ENTRIESREAD', read) end
end
-- A stream that expires takes its consumer groups with it, so a set keeps their names. A script that re-creates it puts
-- them back at its end: every earlier message has expired.
local function restore_groups(log, names, seq)
  if redis.call('EXISTS', log) == 1 then return end
  for _, name in ipairs(redis.call('SMEMBERS', names)) do
    redis.call('XGROUP', 'CREATE', log, name, up_to(seq), 'MKSTREAM', 'ENTRIESREAD', '0')
  end
end
-- An idle stream expires with its last message, unless it has delayed messages. Retention '0' is for jobs, which stay
-- until they are done.
local function expire(log, due, retention)
  if retention == '0' or redis.call('EXISTS', due) == 1 then redis.call('PERSIST', log)
  else redis.call('PEXPIRE', log, retention) end
end
`;

/**
 * Lua functions shared by all scripts. An entry's id is `<offset + 1>-<ms since 1970>`, which gives consecutive offsets and
 * a timestamp; its first part is called `seq`. A group's position is stored as the `seq` of its last finished entry,
 * with the highest possible time.
 *
 * Every word of a command must be a string, so numbers go through `text`: Redis 7.2.0 to 7.2.4 turn the Lua number
 * 100000000 into `1e+8`.
 */
export const PRELUDE = `${APPEND_PRELUDE}
local function now_ms()
  local time = redis.call('TIME')
  return time[1] * 1000 + math.floor(time[2] / 1000)
end
local function seq_of(id) return tonumber(string.match(id, '^%d+')) end
local function time_of(id) return tonumber(string.match(id, '%d+$')) end
-- The state of the job store in the partition of a log or an end, if it has one.
local function store_state(key)
  local base = string.sub(key, 1, -4) .. 'jobs:'
  return redis.call('GET', base .. 'state') or redis.call('HGET', base .. 'records', '${STATE_COPY}')
end
local function first_from(log, seq)
  local found = redis.call('XRANGE', log, text(seq), '+', 'COUNT', '1')[1]
  return found and found[1]
end
-- The seq of the first entry at or after a time, or nil if all are older.
local function find(log, time)
  local last = redis.call('XREVRANGE', log, '+', '-', 'COUNT', '1')[1]
  if not last or time_of(last[1]) < time then return nil end
  local low, high = seq_of(first_from(log, 0)), seq_of(last[1])
  while low < high do
    local middle = math.floor((low + high) / 2)
    if time_of(first_from(log, middle)) < time then low = middle + 1 else high = middle end
  end
  return low
end
-- The time of the entry at a seq, or the current time if there is no such entry.
local function time_at(log, seq)
  local found = redis.call('XRANGE', log, text(seq), text(seq))[1]
  return found and time_of(found[1]) or now_ms()
end
-- Whether a reader's cursor belongs to a history that Redis has lost: the log ends before it, or holds another entry at
-- its seq. Both ranges exclude the expected entry, so its payload is not loaded. Compaction may have removed that
-- entry from either history. An earlier entry that was written after the cursor's time then reveals the loss.
local function is_truncated(log, last, seq, time)
  if tonumber(seq) > last then return true end
  if #redis.call('XRANGE', log, '(' .. seq .. '-' .. time, seq) > 0
    or #redis.call('XRANGE', log, seq .. '-0', '(' .. seq .. '-' .. time) > 0 then return true end
  if redis.call('EXISTS', string.sub(log, 1, -4) .. 'latest') == 0 then return false end
  local before = redis.call('XREVRANGE', log, seq, '-', 'COUNT', '1')[1]
  return before ~= nil and time_of(before[1]) > tonumber(time)
end
local function groups_of(log)
  local groups = {}
  local found = redis.pcall('XINFO', 'GROUPS', log)
  if found.err then return groups end
  for _, group in ipairs(found) do
    for at = 1, #group, 2 do
      if group[at] == 'name' then groups[#groups + 1] = { name = group[at + 1] } end
      if group[at] == 'last-delivered-id' then groups[#groups].seq = seq_of(group[at + 1]) end
    end
  end
  return groups
end
-- The number of messages after a position, excluding trimmed ones.
local function lag_after(seq, first, last) return math.max(0, last - math.max(seq, seq_of(first) - 1)) end
-- The number of finished messages past a group's position.
local function finished_after(lease, seq)
  local progress, count = redis.call('HGET', lease, 'progress'), 0
  if not progress then return 0 end
  local known = cjson.decode(progress)
  if known[1] ~= seq then return 0 end
  if known[4] then return known[4][1] end
  for at = 2, #known[2], 2 do count = count + known[2][at] end
  return count
end
-- The number of a group's unfinished messages, given the id of the first entry.
local function unfinished(lease, position, first, last)
  if not first then return 0 end
  local cursor, open, skipped = unpack(redis.call('HMGET', lease, 'cursor', 'open', 'skipped'))
  if cursor then return math.max(0, open + lag_after(tonumber(cursor), first, last) - skipped) end
  return math.max(0, lag_after(position, first, last) - finished_after(lease, position))
end
-- Copies the stream's groups to that set: an operator may have destroyed one, or the set may lack one.
local function record_groups(log, names, groups)
  if redis.call('EXISTS', log) == 0 then return end
  local unrecorded = {}
  for _, group in ipairs(groups) do unrecorded[group.name] = true end
  for _, name in ipairs(redis.call('SMEMBERS', names)) do
    if unrecorded[name] then unrecorded[name] = nil else redis.call('SREM', names, name) end
  end
  for name in pairs(unrecorded) do redis.call('SADD', names, name) end
end
`;

/** Builds a script without flags, such as one that only reads, from its body and the shared Lua functions. */
export function script(body: string, prelude = PRELUDE): Script {
  return new HashedScript(prelude + body);
}

/** Builds a script that may write at `maxmemory`: workers need it to drain their queues. */
export function workerScript(body: string, prelude = PRELUDE): Script {
  return new HashedScript(`#!lua flags=allow-oom\n${prelude}${body}`);
}

/** Builds a script that Redis rejects at `maxmemory`. Without the shebang, Redis would check only its first write. */
export function senderScript(body: string, prelude = PRELUDE): Script {
  return new HashedScript(`#!lua\n${prelude}${body}`);
}

/** Whether it is a worker's or a sender's script. The others only read, or route calls, which a failover resets. */
export function isStoring({ lua }: Script): boolean {
  return lua.startsWith('#!');
}

/** The variant of a script that takes one more key after its own, and ignores it. */
export function withExtraKey({ lua }: Script): Script {
  return new HashedScript(lua.replace(/^(#!.*\n)?/, '$1KEYS[#KEYS] = nil\n'));
}

/** A process runs few of the scripts, so each is hashed when it is first used. */
class HashedScript implements Script {
  #sha: string | undefined;

  constructor(readonly lua: string) {}

  get sha(): string {
    return (this.#sha ??= createHash('sha1').update(this.lua).digest('hex'));
  }
}
