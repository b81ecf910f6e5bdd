import type { ConnectionOptions } from 'node:tls';
import { backoffDelayMs } from '@trunkline/kernel';
import { untraced, withIsolatedContext } from '@trunkline/platform';
import type { Cluster, Redis, RedisOptions as ClientOptions } from 'ioredis';
import { withNodeErrors } from './handshake.js';
import { ioredis } from './ioredis.js';
import type { RedisSettings } from '../options.js';

/** The backoff for reconnects, and for commands that are retried. */
export const RETRY_BACKOFF = { initialMs: 20, maxMs: 1_000 } as const;
/** How often a Redis that is loading its data is asked whether it has finished. */
const LOADING_CHECK_MS = 250;

/** Creates an ioredis client that is not connected yet, reconnects by itself, and never resends a command. */
export function createClient(
  settings: RedisSettings,
  connectionName: string,
  commandTimeoutMs?: number,
): Redis | Cluster {
  const { Cluster, Redis } = ioredis();
  const { url, nodes, sentinel, username, password, tls, connectTimeoutMs, requestTimeoutMs } = settings;
  const shared = {
    connectionName,
    connectTimeout: connectTimeoutMs,
    keepAlive: 10_000,
    // ioredis keeps the process alive for this long after it closes a socket that was already closed.
    disconnectTimeout: 250,
    // By default ioredis waits for the time that a loading Redis estimates, up to 10 s. That can outlast leases and calls.
    maxLoadingRetryTime: LOADING_CHECK_MS,
    maxRetriesPerRequest: 0,
    autoResendUnfulfilledCommands: false,
    ...(commandTimeoutMs !== undefined && { commandTimeout: commandTimeoutMs }),
    ...(username !== undefined && { username }),
    ...(password !== undefined && { password }),
    ...(tls !== undefined && { tls: tls as ConnectionOptions }),
  } satisfies ClientOptions;
  const single = {
    ...shared,
    lazyConnect: true,
    enableOfflineQueue: false,
    retryStrategy: backoffMs,
    // If the connection fails again while ioredis resubscribes, nothing handles the rejection, and the process exits.
    autoResubscribe: false,
    // A failover has demoted this server. A new connection finds the new primary.
    reconnectOnError: ({ message }: Error): boolean => message.startsWith('READONLY'),
  } satisfies ClientOptions;
  if (url !== undefined) return new Redis(withCredentials(url, settings), single);
  if (sentinel !== undefined) {
    return new Redis({
      ...single,
      name: sentinel.name,
      sentinels: [...sentinel.nodes],
      sentinelCommandTimeout: requestTimeoutMs,
      sentinelRetryStrategy: backoffMs,
      failoverDetector: settings.isFollower !== true,
      ...(sentinel.username !== undefined && { sentinelUsername: sentinel.username }),
      ...(sentinel.password !== undefined && { sentinelPassword: sentinel.password }),
      ...(tls && { enableTLSForSentinelMode: true, sentinelTLS: tls }),
    });
  }
  const cluster = new Cluster([...nodes], {
    redisOptions: shared,
    lazyConnect: true,
    enableOfflineQueue: false,
    clusterRetryStrategy: backoffMs,
    // By default ioredis connects to the resolved address, which a certificate for a host name does not match.
    ...(tls !== undefined && { dnsLookup: (host, resolved): void => resolved(null, host) }),
  });
  // A node connects on its first command. Its socket would keep that sender's async context, and with it a handler.
  cluster.on('+node', (node: Redis) => {
    const connect = node.connect.bind(node);
    node.connect = withIsolatedContext((callback) => untraced(() => connect(callback)));
  });
  return withNodeErrors(cluster);
}

function backoffMs(attempts: number): number {
  return backoffDelayMs(RETRY_BACKOFF, attempts + 1);
}

/** Puts the `username` and `password` options into the URL, because ioredis prefers the URL to its options. */
function withCredentials(url: string, { username, password }: RedisSettings): string {
  if (username === undefined && password === undefined) return url;
  const parsed = new URL(url);
  for (const [name, value] of [
    ['username', username],
    ['password', password],
  ] as const) {
    if (value === undefined) continue;
    parsed[name] = encodeURIComponent(value);
    parsed.searchParams.delete(name);
  }
  return parsed.href;
}
