import type { ConnectionOptions } from 'node:tls';
import { TrunklineError } from '@trunkline/bus';
import type { Clock, Logger } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';

/** A primary that is found through Redis Sentinel. */
export interface SentinelOptions {
  /** The name under which the sentinels monitor the primary. */
  readonly name: string;
  /** The sentinels, each a `host:port`. Default port: 26379. */
  readonly nodes: readonly string[];
  /** The login for the sentinels. The one for Redis is in {@link RedisOptions}. */
  readonly username?: string;
  readonly password?: string;
}

interface Address {
  readonly host: string;
  readonly port: number;
}

/** What `redis()` takes: `url` for one server, `nodes` for a Redis Cluster, or `sentinel`. Times are milliseconds. */
export interface RedisOptions {
  /** `redis://user:password@host:6379/0`; `rediss://` for TLS. */
  readonly url?: string;
  /** Some nodes of a Redis Cluster, each a `host:port`; the others are found through them. */
  readonly nodes?: readonly string[];
  /** Finds the primary through Redis Sentinel, and follows its failovers. `tls` applies to the sentinels too. */
  readonly sentinel?: SentinelOptions;
  /** Overrules that of the url. */
  readonly username?: string;
  /** Overrules that of the url. */
  readonly password?: string;
  /** true: the server proves who it is to the authorities that Node knows. Default: as the url says. */
  readonly tls?: ConnectionOptions | true;
  /** Receives every line, including debug. Default: the logger of the bus, without debug lines. */
  readonly logger?: Logger;
  /** Missing: the time of the process. */
  readonly clock?: Clock;
  /** What all keys begin with. Engines see each other's messages only with the same one. Default `tl`. */
  readonly prefix?: string;
  /** Largest value of a message, bytes. Default 1 MiB. */
  readonly messageBytesMax?: number;
  /** Partitions of a channel that is made here and does not say. Default 4. */
  readonly partitions?: number;
  /** How long messages are kept in a channel that is made here and does not say, read or not. Default 7 days. */
  readonly retentionMs?: number;
  /** How long a message that every group has acknowledged is kept, to be read again. Default 1 hour. */
  readonly replayMs?: number;
  /** How many such messages a partition keeps at most. Default 100,000. */
  readonly replayMessagesMax?: number;
  /** How long to wait for a connection. Default 5,000. */
  readonly connectTimeoutMs?: number;
  /** A server that says nothing for so long while it is asked has gone; another connection is made. Default 5,000. */
  readonly requestTimeoutMs?: number;
  /** How long a message is tried before `publish` rejects. At least twice `requestTimeoutMs`. Default 30,000. */
  readonly deliveryTimeoutMs?: number;
  /** Bytes that wait for the server; more is refused with `OVERLOADED`. Default 64 MiB. */
  readonly bufferBytesMax?: number;
  /** A member not heard of for so long has died; its partitions go to others. Default 10,000. */
  readonly leaseMs?: number;
  /**
   * How long a partition that moves to another member waits for its running handlers. Default 30,000, and 300,000 for jobs of
   * queues; what is given here counts for both.
   */
  readonly revokeDeadlineMs?: number;
  /** What is finished is noted at most this often; a crash repeats what finished since. Default 10. */
  readonly commitMs?: number;
  /**
   * A message counts as published once so many copies have it on disk, the primary being the first [WAITAOF]. Redis 7.2 or
   * newer, not in a cluster. Default 0: once the primary has it.
   */
  readonly waitAof?: number;
}

/** The options with their defaults, checked and frozen. */
export type RedisSettings = Readonly<
  Required<Omit<RedisOptions, 'url' | 'nodes' | 'sentinel' | 'username' | 'password' | 'tls' | 'logger'>> & {
    readonly url: string | undefined;
    readonly nodes: readonly Address[];
    readonly sentinel: (Omit<SentinelOptions, 'nodes'> & { readonly nodes: readonly Address[] }) | undefined;
    readonly username: string | undefined;
    readonly password: string | undefined;
    readonly tls: ConnectionOptions | undefined;
    /** `revokeDeadlineMs` of queues. */
    readonly jobDeadlineMs: number;
    /** Where it is, for people: hosts and ports alone. */
    readonly where: string;
  }
>;

export const REDIS_DEFAULTS = Object.freeze({
  prefix: 'tl',
  messageBytesMax: 1_048_576,
  partitions: 4,
  retentionMs: 604_800_000,
  replayMs: 3_600_000,
  replayMessagesMax: 100_000,
  connectTimeoutMs: 5_000,
  requestTimeoutMs: 5_000,
  deliveryTimeoutMs: 30_000,
  bufferBytesMax: 67_108_864,
  leaseMs: 10_000,
  revokeDeadlineMs: 30_000,
  jobDeadlineMs: 300_000,
  commitMs: 10,
  waitAof: 0,
});

/** What each number may be, both ends included. */
const RANGES = {
  messageBytesMax: [1, 536_870_912],
  partitions: [1, 10_000],
  retentionMs: [1_000, 31_536_000_000],
  replayMs: [0, 31_536_000_000],
  replayMessagesMax: [0, 1_000_000_000],
  connectTimeoutMs: [1, 600_000],
  requestTimeoutMs: [100, 300_000],
  deliveryTimeoutMs: [200, 600_000],
  bufferBytesMax: [65_536, 17_179_869_184],
  leaseMs: [500, 1_800_000],
  revokeDeadlineMs: [0, 86_400_000],
  commitMs: [0, 60_000],
  waitAof: [0, 100],
} as const satisfies Record<string, readonly [number, number]>;

/** Lays the options over the defaults. Throws `MISUSE` that names the option, the value and what is allowed. */
export function redisSettings(options: RedisOptions): RedisSettings {
  const { url, nodes = [], sentinel: sentinelOptions, username, password, tls, logger: _logger, ...given } = options;
  const set = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined));
  const servers = nodes.map((node) => addressOf(node, PORT));
  const sentinel = sentinelOptions === undefined ? undefined : sentinelOf(sentinelOptions);
  const listed = (sentinel?.nodes ?? servers).map(({ host, port }) => `${host}:${port}`).join(', ');
  const where =
    url === undefined ? listed + (sentinel === undefined ? '' : ` (sentinels of ${sentinel.name})`) : placeOf(url);
  const jobDeadlineMs = given.revokeDeadlineMs ?? REDIS_DEFAULTS.jobDeadlineMs;
  const all = { ...REDIS_DEFAULTS, clock: nodeClock, ...set, jobDeadlineMs };
  const settings = { ...all, url, nodes: servers, sentinel, username, password, where };
  for (const [name, [least, most]] of Object.entries(RANGES)) {
    const value: unknown = Reflect.get(settings, name);
    if (typeof value === 'number' && Number.isSafeInteger(value) && value >= least && value <= most) continue;
    throw misuse(`${name} is ${JSON.stringify(value)}; give a whole number from ${least} to ${most}`);
  }
  if ([url, nodes[0], sentinel].filter((target) => target !== undefined).length !== 1) {
    throw misuse('give either url or nodes, or sentinel');
  }
  if (!/^[a-zA-Z0-9._:-]{1,64}$/.test(settings.prefix)) {
    throw misuse(`prefix is ${JSON.stringify(settings.prefix)}; give 1 to 64 of a-z A-Z 0-9 . _ : -`);
  }
  if (settings.deliveryTimeoutMs < 2 * settings.requestTimeoutMs) {
    const { deliveryTimeoutMs, requestTimeoutMs } = settings;
    throw misuse(
      `deliveryTimeoutMs is ${deliveryTimeoutMs}; give at least twice requestTimeoutMs, which is ${requestTimeoutMs}`,
    );
  }
  if (settings.waitAof > 0 && nodes.length > 0) throw misuse('waitAof works with url, not with nodes');
  return Object.freeze({ ...settings, tls: tls === true ? {} : tls });
}

function misuse(detail: string): TrunklineError {
  return new TrunklineError('MISUSE', `redis: ${detail}`);
}

/** Host and port of an address, without what is secret in it. */
function placeOf(url: string): string {
  if (!URL.canParse(url)) throw misuse('url cannot be read; give "redis://host:port"');
  const { protocol, hostname, port } = new URL(url);
  if (!/^rediss?:$/.test(protocol) || hostname === '') throw misuse('url cannot be read; give "redis://host:port"');
  return `${hostname}:${port === '' ? PORT : port}`;
}

const PORT = 6_379;
const SENTINEL_PORT = 26_379;

function sentinelOf(options: SentinelOptions): NonNullable<RedisSettings['sentinel']> {
  const { name, nodes } = options;
  if (typeof name !== 'string' || name === '') throw misuse('sentinel.name must be the name of the monitored primary');
  if (!Array.isArray(nodes) || nodes.length === 0) throw misuse('sentinel.nodes must list at least one "host:port"');
  return { ...options, nodes: options.nodes.map((node) => addressOf(node, SENTINEL_PORT)) };
}

function addressOf(node: string, defaultPort: number): Address {
  const match = /^(?:\[([0-9a-fA-F:.]+)\]|([^\s:[\]/@]+))(?::(\d{1,5}))?$/.exec(node);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3] ?? defaultPort);
  if (host !== undefined && port >= 1 && port <= 65_535) return { host, port };
  throw misuse('one of nodes is no address; give "host:port" or "[ipv6]:port"');
}
