import type { RedisOptions } from '@trunkline/engine-redis';
import { UsageError } from '../core/errors.js';
import type { Target } from '../core/target.js';

const SCHEME = /^rediss?:\/\//;

/** Whether the target is Redis rather than a Kafka-protocol cluster. Throws UsageError for a list that mixes both. */
export function isRedis({ brokers, chosenBy }: Pick<Target, 'brokers' | 'chosenBy'>): boolean {
  const found = brokers.filter((broker) => SCHEME.test(broker));
  if (found.length === 0) return false;
  if (found.length === brokers.length) return true;
  throw new UsageError(`${chosenBy} names Redis and other brokers; use only one kind of address`);
}

/**
 * Converts `redis://user:password@host:port/db?prefix=tl` to engine options. Several addresses are the nodes of one
 * Redis Cluster, and the first supplies the credentials. `ca` holds the trusted certificate authorities in PEM format.
 */
export function redisOptions({ brokers, sasl, tls }: Target, ca?: string): RedisOptions {
  const urls = brokers.map(parseAddress);
  const [first] = urls as [URL];
  const prefix = first.searchParams.get('prefix');
  const keyPrefix = first.searchParams.get('keyPrefix');
  first.search = '';
  if (keyPrefix !== null) first.searchParams.set('keyPrefix', keyPrefix);
  const credentials = sasl ?? {
    username: decodeURIComponent(first.username),
    password: decodeURIComponent(first.password),
  };
  const isSecured = tls !== undefined || first.protocol === 'rediss:';
  return {
    ...(urls.length === 1 ? { url: first.href } : { nodes: urls.map(({ host }) => host) }),
    ...(credentials.username !== '' && { username: credentials.username }),
    ...(credentials.password !== '' && { password: credentials.password }),
    ...(isSecured && { tls: ca === undefined ? true : { ca } }),
    ...(prefix !== null && { prefix }),
  };
}

function parseAddress(address: string): URL {
  const url = URL.canParse(address) ? new URL(address) : undefined;
  if (url !== undefined && url.hostname !== '') return url;
  throw new UsageError('invalid Redis address; use redis://host:port or rediss://host:port');
}
