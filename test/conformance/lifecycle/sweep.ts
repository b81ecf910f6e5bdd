import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { type Clock, asError } from '@trunkline/kernel';
import { freePort, startRedis, until } from '@trunkline/test-support';
import { startTrunkline } from '../engines/trunkline-process.js';
import { KAFKA_FRAMING, REDIS_FRAMING } from './framing.js';
import { PATTERNS } from './patterns.js';
import type { Scenario } from './scenarios.js';
import { sharedTimers } from './timer-tracker.js';
import { RELEASE_MS, type Server, Trial } from './trial.js';

/** Trials overlap, because most of their time is spent waiting. Only this many are being set up at a time. */
const CONCURRENCY = 4;
/** How long a trial still counts as busy after its fault. */
const BUSY_MS = 500;
const TIMEOUT_MS = 900_000;

type Servers = Readonly<Record<Case['engine'], Server>>;
type Select = (points: number[], each: Case) => number[];

export interface Case {
  readonly engine: 'broker' | 'redis';
  readonly pattern: string;
  readonly scenario: Scenario;
}

export const ENGINES = ['broker', 'redis'] as const;

export function casesOf(engine: Case['engine'], scenario: Scenario): Case[] {
  return (scenario.patterns ?? Object.keys(PATTERNS)).map((pattern) => ({ engine, pattern, scenario }));
}

const SERVERS = {
  async broker(): Promise<Server> {
    const port = await freePort();
    const server = await startTrunkline(port);
    const createEngine = (at: number, clock: Clock) => new KafkaEngine({ brokers: [`127.0.0.1:${at}`] }, { clock });
    return { port, framing: KAFKA_FRAMING, createEngine, close: () => server.close() };
  },
  async redis(): Promise<Server> {
    const server = await startRedis();
    const createEngine = (at: number, clock: Clock) => redis({ url: `redis://127.0.0.1:${at}`, clock });
    return { port: server.port, framing: REDIS_FRAMING, createEngine, close: () => server.close() };
  },
};

const unusedPorts: number[] = [];
/** A blocked event loop extends a shutdown's deadline, so a failure names the longest block. */
const blocks = monitorEventLoopDelay();

/** Adds a test for each case. They all run concurrently. */
export function describeCases(cases: readonly Case[], select: Select): void {
  let servers: Servers;
  let outcomes: Promise<void>[];
  beforeAll(async () => {
    servers = { broker: await SERVERS.broker(), redis: await SERVERS.redis() };
    blocks.reset();
    blocks.enable();
    const sweep = new Sweep(servers);
    outcomes = cases.map((each) => sweep.run(each, select));
    await Promise.allSettled(outcomes);
    blocks.disable();
  }, TIMEOUT_MS);
  afterAll(() => Promise.all(ENGINES.map((engine) => servers[engine].close())));
  for (const [index, each] of cases.entries()) it(nameOf(each), () => outcomes[index]);
  it('leaves no shared timer', async () => {
    await until('the release', () => sharedTimers.pending().length === 0, RELEASE_MS).catch(() => {});
    expect(sharedTimers.pending().map(({ stack }) => stack)).toEqual([]);
  });
}

export function nameOf({ engine, scenario, pattern }: Case): string {
  return `${engine}: ${scenario.name}: ${pattern}`;
}

class Sweep {
  readonly #waiting: (() => void)[] = [];
  #busy = 0;

  constructor(private readonly servers: Servers) {}

  /**
   * Runs a case without a fault to count its requests, and then with the fault at each point that `select` returns.
   * Rejects with all failures. Concurrent requests have no fixed order, so a point may be another request next time.
   */
  async run(each: Case, select: Select): Promise<void> {
    const failures: string[] = [];
    const requests = await this.#runTrial(each, Infinity, failures);
    const points = select(
      requests.map((_, index) => index + 1),
      each,
    );
    await Promise.all(points.map((point) => this.#runTrial(each, point, failures)));
    if (failures.length > 0) throw new Error(failures.join('\n\n'));
  }

  async #runTrial({ engine, pattern, scenario }: Case, point: number, failures: string[]): Promise<string[]> {
    if (this.#busy++ >= CONCURRENCY) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    const port = unusedPorts.shift() ?? (await freePort());
    const trial = new Trial(this.servers[engine], PATTERNS[pattern]!, point, port);
    const fail = (reason: unknown) => {
      const where = trial.requests.length < point ? 'without a fault' : `request ${point} (${trial.requests.at(-1)})`;
      failures.push(`${where}: ${asError(reason).message} (longest block: ${Math.round(blocks.max / 1e6)} ms)`);
    };
    const injected = new Promise<void>((resolve) => (trial.onFault = resolve));
    await trial.proxy.listen();
    const finished = scenario.run(trial).catch(fail);
    await Promise.race([finished, injected.then(() => sleep(scenario.idleMs === undefined ? BUSY_MS : 0))]);
    this.#busy--;
    this.#waiting.shift()?.();
    await finished;
    await trial.close().catch(fail);
    if (failures.length === 0) unusedPorts.push(port); // Otherwise its bus may still be connecting.
    return trial.requests;
  }
}
