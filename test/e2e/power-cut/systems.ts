import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { freePort, startRedis } from '@trunkline/test-support';
import { NodeProcesses, type Settings, THREE_REPLICAS, votersOf } from '../node-processes.js';

/** The servers of an app, each with its data in one of the given folders. */
export interface System {
  /** The name of the app's engine, and its options. */
  readonly engine: readonly [string, object];
  /** The app is the server, so it dies in a cut. */
  readonly isEmbedded?: boolean;
  start(node: number): Promise<void>;
  /** Sends SIGKILL before it returns, and resolves after the exit. */
  kill(node: number): Promise<void>;
  close(): Promise<void>;
}

export type CreateSystem = (dirs: readonly string[]) => Promise<System>;

class NodesInFolders extends NodeProcesses {
  constructor(private readonly dirs: readonly string[]) {
    super();
  }

  override dataDir(id: number): string {
    return join(this.dirs[id - 1]!, 'data');
  }
}

const nothing = async (): Promise<void> => {};

export const embeddedBroker: CreateSystem = async ([dir]) => ({
  engine: ['embedded', { dataDir: join(dir!, 'data') }],
  isEmbedded: true,
  start: nothing,
  kill: nothing,
  close: nothing,
});

/** One broker, or a cluster if there are several folders. */
export function brokers(settings: Settings = {}): CreateSystem {
  return async (dirs) => {
    const ids = dirs.map((_, node) => node + 1);
    const ports = await Promise.all(ids.map(() => freePort()));
    const addressOf = (id: number): string => `127.0.0.1:${ports[id - 1]}`;
    const nodes = new NodesInFolders(dirs);
    const cluster = ids.length > 1 && { 'controller.quorum.voters': votersOf(ids, addressOf), ...THREE_REPLICAS };
    if (cluster) for (const id of ids) nodes.formatBroker(id, 'power-cuts');
    return {
      engine: ['kafka', { brokers: ids.map(addressOf) }],
      start: async (node) =>
        void (await nodes.startBroker(node + 1, ports[node]!, { 'node.id': node + 1, ...cluster, ...settings })),
      kill: (node) => nodes.kill(node + 1),
      close: () => nodes.close(),
    };
  };
}

/** Starts Redis. If it rejects its log, repairs that as the manual describes. */
export async function startRepairing(dir: string, start: () => Promise<void>): Promise<void> {
  await start().catch((reason: unknown) => {
    if (!String(reason).includes('Bad file format reading the append only file')) throw reason;
    spawnSync('redis-check-aof', ['--fix', 'appendonlydir/appendonly.aof.manifest'], { cwd: dir, input: 'y\n' });
    console.log('Redis rejected its log, which redis-check-aof has repaired');
    return start();
  });
}

export function redis(appendfsync: 'always' | 'everysec'): CreateSystem {
  return async ([dir]) => {
    const server = await startRedis('--dir', dir!, '--appendfsync', appendfsync);
    await server.kill();
    return {
      engine: ['redis', { url: server.url, durability: appendfsync }],
      start: () => startRepairing(dir!, () => server.start()),
      kill: () => server.kill(),
      close: () => server.close(),
    };
  };
}
