import { TrunklineError } from '@trunkline/bus/engine';
import { asError } from '@trunkline/kernel';
import type { Cluster, Redis } from 'ioredis';
import { createClient } from '../connection/client.js';
import { withTlsAdvice } from '../connection/tls.js';
import { type RedisOptions, redisSettings } from '../options.js';

export type SourceClient = Redis | Cluster;

/** The address and login of BullMQ's Redis, as for `redis()`. */
export type BullMqConnection = Pick<RedisOptions, 'url' | 'nodes' | 'sentinel' | 'username' | 'password' | 'tls'>;

/** Connects to BullMQ's Redis. `timeoutMs` limits the connection and each command. */
export async function connectSource(
  connection: BullMqConnection,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<SourceClient> {
  signal.throwIfAborted();
  const settings = { ...redisSettings(connection), connectTimeoutMs: timeoutMs };
  const client = createClient(settings, 'trunkline-import', timeoutMs);
  let onAbort = (): void => {};
  try {
    // The event has the cause, such as a rejected login. `connect` only reports a closed connection.
    await new Promise((resolve, reject) => {
      onAbort = () => reject(asError(signal.reason));
      signal.addEventListener('abort', onAbort);
      client.on('error', reject);
      client.connect().then(resolve, reject);
    });
    return client;
  } catch (cause) {
    client.disconnect();
    signal.throwIfAborted();
    const detail = `cannot connect to BullMQ's Redis at ${settings.where}: ${withTlsAdvice(asError(cause).message, settings.tls, 'connecting')}`;
    throw new TrunklineError('ENGINE_UNAVAILABLE', detail, { cause });
  } finally {
    signal.removeEventListener('abort', onAbort);
  }
}
