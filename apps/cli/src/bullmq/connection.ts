import { asError, explainMissingPeer } from '@trunkline/kernel';
import type { Cluster, Redis } from 'ioredis';
import { CliError, UsageError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { isRedis, redisOptions } from '../redis/target.js';

export type SourceClient = Redis | Cluster;

/** Connects to BullMQ's Redis. Several addresses are the nodes of a cluster. A lost connection is not restored. */
export async function connectSource(session: Session, addresses: string): Promise<SourceClient> {
  const target = { brokers: addresses.split(',').map((address) => address.trim()), chosenBy: '--from' };
  if (!isRedis(target)) throw new UsageError('--from must be redis://host:port or rediss://host:port');
  const { url, nodes = [], username, password, tls } = redisOptions(target);
  const { Cluster, Redis } = await import('ioredis').catch((reason: unknown) => {
    throw explainMissingPeer('ioredis', 'Importing from BullMQ', reason);
  });
  const options = {
    connectTimeout: session.timeoutMs,
    commandTimeout: session.timeoutMs,
    disconnectTimeout: 250,
    ...(username !== undefined && { username }),
    ...(password !== undefined && { password }),
    ...(tls !== undefined && { tls: {} }),
  };
  const client =
    url === undefined
      ? new Cluster([...nodes], { redisOptions: options, lazyConnect: true, clusterRetryStrategy: () => null })
      : new Redis(url, { ...options, lazyConnect: true, retryStrategy: () => null });
  let firstError: unknown;
  client.on('error', (reason: unknown) => (firstError ??= reason));
  session.shutdown.addCleanup(() => Promise.resolve(client.disconnect()));
  await client.connect().catch((reason: unknown) => (firstError ??= reason));
  if (firstError === undefined) return client;
  const hosts = target.brokers.map((address) => new URL(address).host).join(', ');
  throw new CliError(`cannot connect to BullMQ's Redis at ${hosts}: ${asError(firstError).message}`);
}
