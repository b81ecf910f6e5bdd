// The processes, jobs and recorded runs that the tests of named limits share.
import { afterEach, beforeEach } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { silentLogger, sleep } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import type { Bus } from '../src/bus.js';
import { json } from '../src/core/contracts/codec.js';
import { type Queue, queue } from '../src/core/contracts/contract.js';
import { SlowDown } from '../src/core/errors/error.js';
import type { Message } from '../src/core/messages/message.js';
import type { BusOptions } from '../src/core/options/bus-options.js';
import { limit } from '../src/core/options/named-limit.js';

export const [Embed, Summarize] = [queue('embed', json<number>()), queue('summarize', json<number>())];
export const Model = limit('model', { perMs: 60_000, cost: 60_000 });
export const cost = (tokens: number): number => tokens;
export const rate = { limit: Model, cost };
export const tenantOf = ({ tenant }: Message): string => tenant ?? '';
export const sum = (values: readonly number[]): number => values.reduce((total, each) => total + each, 0);

export let world: BusWorld;
let startMs: number;
export let server: { latencyMs: number; isDown: boolean; requests: number };
export let warnings: string[];
export let runs: { readonly atMs: number; readonly costs: number[]; readonly tenants: string[] }[];

/** Gives each test a new `world`, `server`, `runs` and `warnings`. */
export function useLimitWorld(): void {
  beforeEach(() => {
    [world, server, runs, warnings] = [new BusWorld(), { latencyMs: 0, isDown: false, requests: 0 }, [], []];
    startMs = world.clock.monotonicMs();
  });
  afterEach(() => Promise.all([world.close(), world.pass(15_000)]));
}

/** A bus whose requests to the limit take time, and fail while the server is down. */
export function processOf(service = 'shop', options: Partial<BusOptions> = {}): Bus {
  const { clock, store } = world;
  const engine = new MemoryEngine({ store, clock });
  const rates = engine.capabilities.rates!;
  const { spend } = rates;
  const slowSpend: typeof spend = async (request) => {
    server.requests += 1;
    if (server.latencyMs > 0) await sleep(clock, server.latencyMs / 2);
    if (server.isDown) throw new Error('unreachable');
    const permit = await spend(request);
    if (server.latencyMs > 0) await sleep(clock, server.latencyMs / 2);
    return permit;
  };
  Object.assign(rates, { spend: slowSpend });
  const logger = { ...silentLogger, warn: (line: string) => void warnings.push(line) };
  return world.bus(service, { engine, logger, ...options });
}

export function recordBatch(costs: number[], messages: Message[]): void {
  runs.push({ atMs: world.clock.monotonicMs() - startMs, costs, tenants: [...new Set(messages.map(tenantOf))] });
}
export const record = (tokens: number, message: Message): void => recordBatch([tokens], [message]);
export const times = (): number[] => runs.map(({ atMs }) => atMs);
export const spent = (): number => sum(runs.flatMap(({ costs }) => costs));

export async function send(bus: Bus, jobs: Queue<number>, count: number, tokens: number, tenants = 0): Promise<void> {
  const optionsOf = (at: number) => (tenants === 0 ? {} : { tenant: `t${at % tenants}` });
  await Promise.all(Array.from({ length: count }, (_, at) => bus.enqueue(jobs, tokens, optionsOf(at))));
}

export async function started(...buses: Bus[]): Promise<void> {
  await Promise.all(buses.map((bus) => bus.start()));
}

/** The runs that a provider with a token bucket of one period would have refused. */
export function refusals(capacity = 60_000): number {
  let [tokens, lastMs, refused] = [capacity, 0, 0];
  for (const { atMs, costs } of runs) {
    [tokens, lastMs] = [Math.min(capacity, tokens + ((atMs - lastMs) * capacity) / 60_000), atMs];
    if (sum(costs) > tokens) refused += 1;
    else tokens -= sum(costs);
  }
  return refused;
}

/** Throws `SlowDown` in its first run. */
export function refusedOnce(holdMs: number): typeof record {
  let isFirst = true;
  return (tokens, message) => {
    if (!isFirst) return record(tokens, message);
    isFirst = false;
    throw new SlowDown(holdMs);
  };
}
