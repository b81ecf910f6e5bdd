import { lookup } from 'node:dns/promises';
import { retryAfterStall } from '@trunkline/bus/engine';
import type { RedisSettings } from '../options.js';
import { Connection } from './connection.js';

/** How long a sentinel may take to connect, and to respond. */
const TIMEOUT_MS = 1_000;

/** What the sentinels make of a server that acts as a primary. It is `unknown` if none of them responds. */
export type Standing = 'primary' | 'failing-over' | 'replaced' | 'unknown';

/** The response of one sentinel. */
interface View {
  /** It rises with every promotion. */
  readonly epoch: number;
  /** The `ip:port` of each address of the primary. */
  readonly primary: readonly string[];
  readonly isPromoting: boolean;
  /** The `host:port` of the other sentinels that it can reach. */
  readonly peers: readonly string[];
}

/** Queries every sentinel about an `ip:port`, because only the one that runs a planned failover knows about it. */
export async function standingOf(settings: RedisSettings, server: string): Promise<Standing> {
  const views: View[] = [];
  const query = (node: string): Promise<void> =>
    retryAfterStall(settings.clock, TIMEOUT_MS, async () => void views.push(await viewOf(settings, node)));
  const configured = settings.sentinel!.nodes.map(({ host, port }) => hostAndPort(host, port));
  await Promise.allSettled(configured.map(query));
  const discovered = new Set(views.flatMap(({ peers }) => peers));
  await Promise.allSettled([...discovered].filter((node) => !configured.includes(node)).map(query));
  if (views.length === 0) return 'unknown';
  const latest = Math.max(...views.map(({ epoch }) => epoch));
  const current = views.filter(({ epoch }) => epoch === latest);
  if (current.some(({ isPromoting }) => isPromoting)) return 'failing-over';
  return current.some(({ primary }) => primary.includes(server)) ? 'primary' : 'replaced';
}

/** The `ip:port` of the replicas with priority 0, from the first sentinel that responds. Empty if none does. */
export async function unpromotableReplicas(settings: RedisSettings): Promise<readonly string[]> {
  const { name, nodes } = settings.sentinel!;
  const query = (connection: Connection): Promise<unknown> => connection.command('sentinel', ['replicas', name]);
  for (const { host, port } of nodes) {
    try {
      const replicas = (await withSentinel(settings, hostAndPort(host, port), query)) as string[][];
      return replicas
        .filter((replica) => field(replica, 'slave-priority') === '0')
        .map((replica) => `${field(replica, 'ip')}:${field(replica, 'port')}`);
    } catch {
      // Waiting for every replica is safe, so this needs no warning.
    }
  }
  return [];
}

function viewOf(settings: RedisSettings, where: string): Promise<View> {
  const { name } = settings.sentinel!;
  return withSentinel(settings, where, async (connection) => {
    connection.combineWrites();
    const [state, [host, port], others] = (await Promise.all(
      ['master', 'get-master-addr-by-name', 'sentinels'].map((each) => connection.command('sentinel', [each, name])),
    )) as [string[], [string, string], string[][]];
    // After the promotion, `state` keeps the old address and the flag until the other replicas have followed.
    const isPromoted = addressIn(state) !== hostAndPort(host, port);
    return {
      epoch: Number(field(state, 'config-epoch')),
      primary: (await lookup(host, { all: true })).map(({ address }) => `${address}:${port}`),
      isPromoting: field(state, 'flags').includes('failover_in_progress') && !isPromoted,
      peers: others.filter((other) => !/s_down|disconnected/.test(field(other, 'flags'))).map(addressIn),
    };
  });
}

async function withSentinel<T>(
  settings: RedisSettings,
  where: string,
  query: (connection: Connection) => Promise<T>,
): Promise<T> {
  const { username, password } = settings.sentinel!;
  const target = { url: `redis://${where}`, where, sentinel: undefined, username, password };
  const timeouts = { connectTimeoutMs: TIMEOUT_MS, requestTimeoutMs: TIMEOUT_MS };
  const connection = new Connection({ ...settings, ...target, ...timeouts }, 'sentinel');
  // The check needs INFO, which the documented ACL rules for Sentinel's clients deny.
  connection.client.options.enableReadyCheck = false;
  try {
    await connection.open();
    return await query(connection);
  } finally {
    connection.close();
  }
}

function field(pairs: readonly string[], name: string): string {
  return pairs.find((_, at) => at % 2 === 1 && pairs[at - 1] === name) ?? '';
}

function addressIn(pairs: readonly string[]): string {
  return hostAndPort(field(pairs, 'ip'), field(pairs, 'port'));
}

function hostAndPort(host: string, port: string | number): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}
