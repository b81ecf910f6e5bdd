import type { ChannelSpec } from '@trunkline/bus/engine';
import type { Connection } from './connection/connection.js';
import type { Keys } from './keys.js';
import { workerScript } from './script.js';

/** Keys: about. Arguments: the minimum retention in ms. Returns the channel's retention. */
const RAISE_RETENTION = workerScript(`
local stored = redis.call('HGET', KEYS[1], 'retentionMs')
if stored and tonumber(stored) >= tonumber(ARGV[1]) then return stored end
if stored then redis.call('HSET', KEYS[1], 'retentionMs', ARGV[1]) end
return ARGV[1]`);

/** Postpones the expiry of a stream that was written with a shorter retention. Keys: log. Arguments: retention ms. */
const EXTEND_STREAM = workerScript(`
local last, left = redis.call('XREVRANGE', KEYS[1], '+', '-', 'COUNT', '1')[1], redis.call('PTTL', KEYS[1])
local wanted = last and time_of(last[1]) + ARGV[1] - now_ms() or 0
if left >= 0 and wanted > left then redis.call('PEXPIRE', KEYS[1], text(wanted)) end
return 1`);

/** Applies `ChannelSpec.outlives` to an existing channel. `defaultMs` is the retention of a channel that is missing. */
export async function raiseRetention(
  { connection, keys }: { readonly connection: Connection; readonly keys: Keys },
  { channel, partitions, outlives }: Required<Pick<ChannelSpec, 'channel' | 'partitions' | 'outlives'>>,
  defaultMs: number,
): Promise<void> {
  const otherMs = Number(
    (await connection.command('hget', [keys.config(outlives.channel), 'retentionMs'])) ?? defaultMs,
  );
  // A message that survives the trim after the last write stays until its stream expires, one retention period later.
  const minimumMs = 2 * otherMs + outlives.byMs;
  const retentionMs = Number(await connection.run(RAISE_RETENTION, [keys.config(channel)], [minimumMs]));
  for (let partition = 0; partition < partitions; partition++)
    await connection.run(EXTEND_STREAM, [keys.partition(channel, partition).log], [retentionMs]);
}
