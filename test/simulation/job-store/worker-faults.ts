import type { ClusterNode } from '../cluster/node.js';
import { Lifetime, type Simulator } from '../simulator.js';
import type { SimHost } from '../system/host.js';
import { LEASE_MS, type StoreWorker } from './worker.js';

const WORKERS_MAX = 3;
/** Freezes and partitions end before or after the leases do. */
const FAULT_MS_MAX = 2 * LEASE_MS;

export interface WorkerEnvironment {
  readonly sim: Simulator;
  readonly nodes: readonly ClusterNode[];
  /** Creates a client process whose name starts with `kind`. */
  host(kind: string): SimHost;
}

type Worker = Pick<StoreWorker, 'host' | 'isFrozen' | 'crash' | 'leave' | 'freeze'>;

/** Starts, stops or disturbs a worker. */
export function disturbWorkers(env: WorkerEnvironment, workers: readonly Worker[], addWorker: () => void): void {
  const { random } = env.sim;
  const roll = random.below(100);
  if (workers.length < 2 || (roll < 25 && workers.length < WORKERS_MAX)) return addWorker();
  const worker = workers[random.below(workers.length)]!;
  if (roll < 25) return;
  if (roll < 42) worker.crash(random.chance(60));
  else if (roll < 50 && !worker.isFrozen) worker.leave();
  else if (roll < 75) worker.freeze(random.below(FAULT_MS_MAX));
  else isolate(worker.host, env);
}

/** Blocks the routes between a worker and every node, in one direction or both. The default duration is random. */
export function isolate({ sim, network, name }: SimHost, { nodes }: WorkerEnvironment, durationMs?: number): void {
  const direction = sim.random.below(4);
  const routes = nodes.flatMap((node) => [
    ...(direction === 0 ? [] : [[name, node.name] as const]),
    ...(direction === 1 ? [] : [[node.name, name] as const]),
  ]);
  sim.recordFault('isolated worker', name);
  for (const [from, to] of routes) network.block(from, to);
  sim.schedule((durationMs ?? sim.random.below(FAULT_MS_MAX)) * 1000, 'fault timer', new Lifetime(), () => {
    for (const [from, to] of routes) network.unblock(from, to);
  });
}
