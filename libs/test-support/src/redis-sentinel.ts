import { type RedisServer, startRedis, startSentinelProcess } from './redis-server.js';
import { until } from './until.js';

const NAME = 'bus';
/** Sentinel reads the state of its servers every ten seconds. */
const WAIT_MS = 90_000;

/** A primary, its replicas, and sentinels with default settings. */
export interface RedisSentinel {
  /** The option `sentinel` of `redis()`. */
  readonly address: { readonly name: string; readonly nodes: readonly string[] };
  /** The first is the initial primary. */
  readonly servers: readonly RedisServer[];
  readonly sentinels: readonly RedisServer[];
  primary(): RedisServer;
  /** Runs `SENTINEL FAILOVER` on the first sentinel. Resolves once that names another primary. */
  failOver(): Promise<void>;
  /** Resolves once every other server replicates the primary. */
  inSync(): Promise<void>;
  close(): Promise<void>;
}

/** `settings` are command-line arguments for the primary and its replicas. */
export async function startRedisSentinel(
  counts: { readonly replicas?: number; readonly sentinels?: number } = {},
  ...settings: readonly string[]
): Promise<RedisSentinel> {
  const { replicas: replicaCount = 1, sentinels: sentinelCount = 1 } = counts;
  const start = (): Promise<RedisServer> => startRedis('--repl-diskless-sync-delay', '0', ...settings);
  const servers = await Promise.all(Array.from({ length: 1 + replicaCount }, start));
  const first = ['127.0.0.1', String(servers[0]!.port)];
  for (const replica of servers.slice(1)) replica.cli('replicaof', ...first);
  await untilReplicated(servers[0]!, servers);

  const config = `sentinel monitor ${NAME} ${first.join(' ')} ${Math.floor(sentinelCount / 2) + 1}\n`;
  const sentinels = await Promise.all(Array.from({ length: sentinelCount }, () => startSentinelProcess(config)));
  const known = `slaves=${replicaCount},sentinels=${sentinelCount}`;
  await poll('the sentinels know all servers', () => sentinels.every((each) => each.cli('info').includes(known)));

  const command = (name: string): string => sentinels[0]!.cli('sentinel', name, NAME);
  const primary = (): RedisServer => {
    const named = Number(command('get-master-addr-by-name').split('\n')[1]);
    return servers.find(({ port }) => port === named)!;
  };
  return {
    address: { name: NAME, nodes: sentinels.map(({ port }) => `127.0.0.1:${port}`) },
    servers,
    sentinels,
    primary,
    async failOver() {
      const before = primary();
      await poll('the failover starts', () => command('failover').startsWith('OK'));
      await poll('a replica is promoted', () => primary() !== before);
    },
    inSync: () => untilReplicated(primary(), servers),
    close: async () => void (await Promise.all([...sentinels, ...servers].map((server) => server.close()))),
  };
}

/** A replica reports its link as up a second before it receives writes, so this checks with one. */
async function untilReplicated(primary: RedisServer, servers: readonly RedisServer[]): Promise<void> {
  const isLinked = (server: RedisServer): boolean => server.cli('role').includes(`${primary.port}\nconnected`);
  await poll('the replicas are connected', () => servers.every((server) => server === primary || isLinked(server)));
  const marker = primary.cli('incr', 'marker');
  await poll('the replicas receive writes', () => servers.every((server) => server.cli('get', 'marker') === marker));
}

/** Each check starts processes and blocks the event loop, so they are less frequent than those of `until`. */
async function poll(what: string, condition: () => boolean): Promise<void> {
  await until(what, () => condition() || new Promise((resolve) => setTimeout(resolve, 100, false)), WAIT_MS);
}
