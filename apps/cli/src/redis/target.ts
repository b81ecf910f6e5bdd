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
 * The servers of a list with both kinds of address, as `combined` uses them. The target's TLS settings and login are those
 * of the brokers, so that they are never sent to Redis.
 */
export function splitTarget(target: Target): { readonly topics: Target; readonly rest: Target } | undefined {
  const brokers = target.brokers.filter((broker) => !SCHEME.test(broker));
  const urls = target.brokers.filter((broker) => SCHEME.test(broker));
  if (brokers.length === 0 || urls.length === 0) return undefined;
  // Such a fragment may be part of a password, so it must not appear in a connection error.
  if (brokers.some((broker) => /[@?]/.test(broker)))
    throw new UsageError(`${target.chosenBy}: start each Redis address with redis://, and write a comma in it as %2C`);
  return { topics: { ...target, brokers }, rest: { brokers: urls, chosenBy: target.chosenBy } };
}

/**
 * Converts `redis://user:password@host:port/db?prefix=tl` to engine options. Several addresses are the nodes of one
 * Redis Cluster, or sentinels with `?sentinel=NAME`, and the first supplies the credentials.
 * `ca` holds the trusted certificate authorities in PEM format.
 */
export function redisOptions({ brokers, sasl, tls }: Target, ca?: string): RedisOptions {
  const urls = brokers.map(parseAddress);
  const [first] = urls as [URL];
  const parameters = new URLSearchParams(urls.flatMap(({ searchParams }) => [...searchParams]));
  const sentinel = sentinelOf(urls, parameters);
  const prefix = parameters.get('prefix');
  const keyPrefix = first.searchParams.get('keyPrefix');
  first.search = '';
  if (keyPrefix !== null) first.searchParams.set('keyPrefix', keyPrefix);
  const credentials = sasl ?? {
    username: decodeURIComponent(first.username),
    password: decodeURIComponent(first.password),
  };
  const isSecured = tls !== undefined || first.protocol === 'rediss:';
  const direct = urls.length === 1 ? { url: first.href } : { nodes: urls.map(({ host }) => host) };
  return {
    ...(sentinel === undefined ? direct : { sentinel }),
    ...(credentials.username !== '' && { username: credentials.username }),
    ...(credentials.password !== '' && { password: credentials.password }),
    ...(isSecured && { tls: ca === undefined ? true : { ca } }),
    ...(prefix !== null && { prefix }),
  };
}

function sentinelOf(urls: readonly URL[], parameters: URLSearchParams): RedisOptions['sentinel'] {
  const [name, ...others] = new Set(parameters.getAll('sentinel'));
  if (name === undefined) return undefined;
  if (name === '' || others.length > 0) throw new UsageError('?sentinel= must name one monitored primary');
  if (parameters.has('keyPrefix') || urls.some(({ pathname }) => !/^\/?0?$/.test(pathname)))
    throw new UsageError('a Sentinel address cannot have a database number or a keyPrefix');
  const username = parameters.get('sentinelUsername');
  const password = parameters.get('sentinelPassword');
  return {
    name,
    nodes: urls.map(({ host }) => host),
    ...(username !== null && { username }),
    ...(password !== null && { password }),
  };
}

function parseAddress(address: string): URL {
  const url = URL.canParse(address) ? new URL(address) : undefined;
  if (url !== undefined && url.hostname !== '') return url;
  throw new UsageError('invalid Redis address; use redis://host:port or rediss://host:port');
}
