import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { Bus, type BusEngine, json, queue } from '@trunkline/bus';
import { wrapEngine } from '@trunkline/bus/engine';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { RedisEngine } from '@trunkline/engine-redis';
import { type Clock, silentLogger, utf8 } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';

const WAIT_MS = 20_000;
const QUEUES = Array.from({ length: 25 }, (_, at) =>
  queue(`q${at}`, json<string>(), { tracked: true, priorities: true }),
);
/** The delays after which a worker looks again for the jobs of the log-based store. */
const LOOKUP_DELAYS_MS = [30_000, 3_000];

describe('on a broker', () => {
  describeNewInstallation('listChannels', async () => {
    const cluster = await EmbeddedCluster.start({ nodes: 1, memory: true });
    return { engine: () => new KafkaEngine({ brokers: [cluster.bootstrap] }), close: () => cluster.close() };
  });
});

describeUnless(whyLeftOut('redis-server'), 'on Redis', () => {
  describeNewInstallation('hasLeftovers', async () => {
    const server = await startRedis();
    return { engine: () => new RedisEngine({ url: server.url }), close: () => server.close() };
  });
});

function describeNewInstallation(
  lookup: string,
  startServer: () => Promise<{ engine(): BusEngine; close(): Promise<unknown> }>,
) {
  let server: Awaited<ReturnType<typeof startServer>>;
  let bus: Bus;
  let inner: BusEngine;
  const handled: string[] = [];
  const calls: string[] = [];
  const warn = jest.fn();
  let isFailing = true;

  /** Records the calls of these methods, or of all. */
  function recorded<T extends object>(target: T, names?: string[]): T {
    return new Proxy(target, {
      get(_, name: string) {
        const member = Reflect.get(target, name);
        if (name === 'jobs' || name === 'moves') return member && recorded(member, name === 'jobs' ? [] : undefined);
        if (typeof member !== 'function') return member;
        if (names?.includes(name) === false) return member.bind(target);
        return (...args: unknown[]) => {
          calls.push(name);
          return isFailing && name === lookup ? Promise.reject(new Error('no connection')) : member.apply(target, args);
        };
      },
    });
  }

  beforeAll(async () => {
    server = await startServer();
    inner = server.engine();
    const engine = wrapEngine(inner, {
      get capabilities() {
        return recorded(inner.capabilities, ['listChannels', 'hasChannel', 'lag']);
      },
    });
    const clock: Clock = {
      ...nodeClock,
      after: (ms, run) => nodeClock.after(LOOKUP_DELAYS_MS.includes(ms) ? 100 : ms, run),
    };
    bus = new Bus({ service: 'shop', engine, clock, random: nodeRandom, logger: { ...silentLogger, warn } });
    for (const each of QUEUES) bus.work(each, (job) => void handled.push(job));
    await bus.start();
  });
  afterAll(async () => {
    await bus.close();
    await server.close();
  });

  it('repeats a failed lookup, which its 25 queues share, and reports nothing about the log-based store', async () => {
    calls.length = 0;
    await until('three lookups', () => calls.length >= 3, WAIT_MS);
    expect(new Set(calls)).toEqual(new Set([lookup]));
    expect(calls.length).toBeLessThan(QUEUES.length);
    expect({ warnings: warn.mock.calls, status: bus.health().status }).toEqual({ warnings: [], status: 'up' });
  });

  it('stops looking once it has found no trace of that store', async () => {
    isFailing = false;
    calls.length = 0;
    await sleep(1_000); // Ten intervals.
    expect(calls).toEqual([lookup]);
  });

  it('looks again when another worker starts, and runs a high-priority job that was left', async () => {
    await inner.ensure([{ channel: 'q7.high', isWork: true }]);
    await inner.publish([{ channel: 'q7.high', value: utf8('"late"'), headers: new Map() }]);
    bus.work(queue('added', json()), () => {});
    await until('the job', () => handled.length > 0, WAIT_MS);
    expect(handled).toEqual(['late']);
  });
}
