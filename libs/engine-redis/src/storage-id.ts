import { randomUUID } from 'node:crypto';
import type { RedisContext } from './context.js';
import { workerScript } from './script.js';

/** The id expires, so that a server that is restored from a copy of this one does not share it. */
const READ_ID = workerScript(
  `redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', '5000')
return redis.call('GETEX', KEYS[1], 'PX', '5000')`,
  '',
);

/** A random value in the engine's own keys, which identifies the server, the database and the prefix together. */
export async function storageId({ reads, keys }: RedisContext): Promise<string> {
  return String(await reads.run(READ_ID, [keys.storageId], [randomUUID()]));
}
