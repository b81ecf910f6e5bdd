import { TrunklineError } from '@trunkline/bus/engine';
import { type Logger, type Timer, isFirstTime } from '@trunkline/kernel';
import type { ChannelConfig } from './channel-config.js';
import type { Connection } from './connection/connection.js';
import type { PartitionKeys } from './keys.js';
import type { RedisSettings } from './options.js';
import { workerScript } from './script.js';

/** How long a consumer group that has not read a message can keep it from being compacted. */
const GROUP_GRACE_MS = 3_600_000;

/** A tombstone expires in the step that applies it. */
const NO_RETENTION_MS = -1;

/**
 * One step of compaction: it indexes the entries after the last step's, and deletes those that they supersede. A step
 * reads at most 500 entries or about 1 MiB, and removes at most 100 expired tombstones.
 *
 * Keys: log, end, latest, tombstones. Arguments: compaction lag ms, group grace ms, tombstone retention ms, `1` to
 * keep the last entry even if it is an expired tombstone. Returns the ms until the next step has work: 0 for now, -1 if that depends on a write or a group.
 *
 * The hash `latest` holds `cursor`, the ID of the last indexed entry, and for each key `k<key>`, the ID of its latest
 * entry. One hash holds both, so they cannot be lost separately.
 */
const COMPACT = workerScript(`
local log, latest, tombstones, now = KEYS[1], KEYS[3], KEYS[4], now_ms()
local cursor = redis.call('HGET', latest, 'cursor')
if cursor and is_truncated(log, end_of(KEYS[2]), text(seq_of(cursor)), text(time_of(cursor))) then
  redis.call('UNLINK', latest, tombstones) -- The log was deleted or replaced.
  cursor = false
end
local acknowledged = math.huge
for _, group in ipairs(groups_of(log)) do acknowledged = math.min(acknowledged, group.seq) end
local newest, superseded, count, bytes, wait = {}, {}, 0, 0, 0
while wait == 0 and count < 500 and bytes < 1048576 do
  local entries = redis.call('XRANGE', log, cursor and '(' .. cursor or '-', '+', 'COUNT', '10')
  if #entries < 10 then wait = -1 end
  for _, entry in ipairs(entries) do
    local id, fields = entry[1], entry[2]
    local age = now - time_of(id)
    if age < tonumber(ARGV[1]) then wait = ARGV[1] - age break end
    if seq_of(id) > acknowledged and age < tonumber(ARGV[2]) then wait = -1 break end
    cursor, count = id, count + 1
    for _, field in ipairs(fields) do bytes = bytes + #field end
    if fields[3] == 'key' then
      local before = newest[fields[4]]
      if before then superseded[#superseded + 1] = before.id end
      newest[fields[4]] = { id = id, is_tombstone = fields[1] == 'no-value' }
    end
  end
end
-- Deleting comes first: an error does not undo what a script has written, and the next step must repeat a failed one.
for key, entry in pairs(newest) do
  local before = redis.call('HGET', latest, 'k' .. key)
  if before and seq_of(before) < seq_of(entry.id) then superseded[#superseded + 1] = before end
end
if #superseded > 0 then redis.call('XDEL', log, unpack(superseded)) end
for key, entry in pairs(newest) do
  if entry.is_tombstone then redis.call('ZADD', tombstones, text(now), key) else redis.call('ZREM', tombstones, key) end
  redis.call('HSET', latest, 'k' .. key, entry.id)
end
if count > 0 then redis.call('HSET', latest, 'cursor', cursor) end
-- Retention counts from the step that deleted the key's values, so a reader that saw one has that long to see its end.
local expired = redis.call('ZRANGEBYSCORE', tombstones, '-inf', '(' .. text(now - ARGV[3]), 'LIMIT', '0', '100')
local kept = ARGV[4] == '1' and text(end_of(KEYS[2]))
for _, key in ipairs(expired) do
  local id = redis.call('HGET', latest, 'k' .. key)
  if not id or text(seq_of(id)) ~= kept then
    if id then redis.call('XDEL', log, id) end
    redis.call('HDEL', latest, 'k' .. key)
    redis.call('ZREM', tombstones, key)
  end
end
return #expired == 100 and 0 or wait`);

/** Steps that wait for the compaction lag are at least this far apart. */
const MIN_INTERVAL_MS = 100;

/**
 * Compacts partitions in short steps, between which Redis serves other commands. All state is in Redis, so any number of
 * processes can compact one partition, and each continues where the last step ended.
 */
export class Compactor {
  /** By partition, the compaction that is running or scheduled. */
  readonly #active = new Map<string, Timer | undefined>();
  #isClosed = false;

  constructor(
    private readonly connection: Connection,
    private readonly settings: RedisSettings,
    private readonly logger: Logger,
  ) {}

  /** Compacts a partition until nothing is left to do. After `close` it runs one step. Never rejects. */
  async compact(keys: PartitionKeys, config: ChannelConfig): Promise<void> {
    if (this.#active.has(keys.base)) return;
    this.#active.set(keys.base, undefined);
    let waitMs: number;
    do waitMs = await this.#step(keys, config);
    while (waitMs === 0 && !this.#isClosed);
    if (waitMs < 0 || this.#isClosed) return void this.#active.delete(keys.base);
    const timer = this.settings.clock.after(Math.max(waitMs, MIN_INTERVAL_MS), () => {
      this.#active.delete(keys.base);
      void this.compact(keys, config);
    });
    this.#active.set(keys.base, timer);
  }

  close(): void {
    this.#isClosed = true;
    for (const timer of this.#active.values()) timer?.cancel();
    this.#active.clear();
  }

  async #step({ log, end, latest, tombstones }: PartitionKeys, { isJobState }: ChannelConfig): Promise<number> {
    const { compactionLagMs, tombstoneRetentionMs } = this.settings;
    // A job-state log keeps its last entry, even if that is an expired tombstone. Otherwise a reader that has just
    // loaded the log would be behind its end, assume that it has missed entries, and load the log again.
    const args = [
      compactionLagMs,
      GROUP_GRACE_MS,
      ...(isJobState === true ? [NO_RETENTION_MS, 1] : [tombstoneRetentionMs, 0]),
    ];
    try {
      return Number(await this.connection.run(COMPACT, [log, end, latest, tombstones], args));
    } catch (reason) {
      const { code, message } = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
      // Senders and subscriptions report an outage themselves.
      if (code === 'ENGINE_REFUSED' && isFirstTime(this))
        this.logger.warn(`cannot compact ${log}, so it keeps growing: ${message}`);
      return -1;
    }
  }
}
