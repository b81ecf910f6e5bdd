import { describe, expect, it } from '@jest/globals';
import { type BusEngine, call, json, queue, topic } from '@trunkline/bus';
import { RedeliverAfter } from '@trunkline/bus/engine';
import { busInternals } from '@trunkline/bus/internal';
import { Gate, type Kit, WAIT_MS, atLeast, message, subscribe, valueOf } from '../kit.js';
import { until } from '../../until.js';

const MANY = 3_000;

/** Each value is the message's index. */
async function publishMany(engine: BusEngine, channel: string): Promise<void> {
  const messages = Array.from({ length: MANY }, (_, at) => message(channel, String(at)));
  for (let at = 0; at < MANY; at += 500) await engine.publish(messages.slice(at, at + 500));
}

/** Handlers that are slow or never finish. */
export function describeSlowHandlers(kit: Kit): void {
  const jobsOf = (partitions = 1) => queue(kit.name('jobs'), json<number>(), { partitions });

  describe('slow handlers', () => {
    it('block no other handler of their process or topic', async () => {
      const placed = topic(kit.name('placed'), json<number>(), { partitions: 1 });
      const jobs = jobsOf();
      const rpc = call(kit.name('ask'), { request: json<number>(), reply: json<number>(), ...kit.callOptions });
      const bus = kit.bus('shop');
      const gate = new Gate();
      const seen: string[] = [];
      const stuck = bus.subscribe(placed, () => gate.passed, { concurrency: 1, group: 'slow' });
      bus.subscribe(placed, (order) => void seen.push(`placed ${order}`));
      bus.work(jobs, (job) => void seen.push(`job ${job}`));
      if (kit.tested.features.partitionedBroadcast) bus.respond(rpc, (input) => input + 1);
      await bus.start();
      for (let at = 0; at < 20; at++) await bus.publish(placed, at);
      await until('it is stuck', () => stuck.health().inFlight === 1, WAIT_MS);
      await bus.enqueue(jobs, 1);
      if (kit.tested.features.partitionedBroadcast) expect(await bus.request(rpc, 1)).toBe(2);
      await atLeast(21, seen);
      expect(stuck.health()).toMatchObject({ handled: 0, inFlight: 1 });
      gate.open();
      await until('it has caught up', () => stuck.health().handled === 20, WAIT_MS);
    });

    it('do not block thousands of later messages of their partition, and none is lost', async () => {
      const engine = await kit.engine();
      const channel = await kit.channel(engine, 1);
      const gate = new Gate();
      const seen: string[] = [];
      await subscribe(
        engine,
        channel,
        'g',
        async (delivery) => {
          if (delivery.offset === 0) await gate.passed;
          seen.push(valueOf(delivery) ?? '');
        },
        { order: 'none', concurrency: 4 },
      );
      await publishMany(engine, channel);
      await atLeast(MANY - 1, seen);
      expect(seen).not.toContain('0');
      gate.open();
      await atLeast(MANY, seen);
      expect(seen).toHaveLength(MANY);
      expect(new Set(seen).size).toBe(MANY);
    });

    it('and retries are buffered only up to a limit, and the stall is reported', async () => {
      const engine = await kit.engine();
      const channel = await kit.channel(engine, 1);
      const started = new Set<number>();
      const done: number[] = [];
      let isFixed = false;
      const subscription = await subscribe(
        engine,
        channel,
        'g',
        async ({ offset }) => {
          started.add(offset);
          if (!isFixed) throw new RedeliverAfter(1_000);
          done.push(offset);
        },
        { order: 'none', concurrency: 4 },
      );
      await publishMany(engine, channel);
      await until('reading has stalled', () => (subscription.status().stalledMs ?? 0) > 200, WAIT_MS);
      expect(started.size).toBeGreaterThan(900);
      expect(started.size).toBeLessThan(2_500); // The buffer is bounded.
      isFixed = true;
      await atLeast(MANY, done);
      expect(new Set(done).size).toBe(MANY);
    });

    it('are aborted at the drain deadline, and another worker runs their job again', async () => {
      const jobs = jobsOf();
      const first = kit.bus('worker');
      const abortReasons: unknown[] = [];
      const attempts: number[] = [];
      first.work(jobs, async (_, { signal }) => {
        attempts.push(0);
        await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()));
        abortReasons.push(signal.reason);
        throw new Error('in the middle');
      });
      await first.start();
      await first.enqueue(jobs, 1);
      await atLeast(1, attempts);
      await first.drain(50);
      expect(abortReasons).toMatchObject([{ code: 'CLOSED' }]);
      const second = kit.bus('worker');
      const handler = second.work(jobs, (_, { attempt }) => void attempts.push(attempt));
      await second.start();
      await atLeast(2, attempts);
      const countsStarts =
        (await busInternals(second).connection.engine.capabilities.jobs?.find(jobs.name)) !== undefined;
      expect(attempts).toEqual([0, countsStarts ? 2 : 1]);
      expect(handler.health().deadLettered).toBe(0);
    });

    it.each(['job', 'event'])('keep their %s after drainMs, and succeed if they ignore their signal', async (kind) => {
      const [jobs, placed] = [jobsOf(), topic(kit.name('placed'), json<number>(), { partitions: 1 })];
      const [first, second] = [kit.bus('worker'), kit.bus('worker')];
      const gate = new Gate();
      const runs: string[] = [];
      for (const [name, bus] of Object.entries({ first, second })) {
        const run = (value: number): Promise<void> => (runs.push(`${name} ${value}`), gate.passed);
        if (kind === 'job') bus.work(jobs, run, { drainMs: 0 });
        else bus.subscribe(placed, run, { drainMs: 0 });
      }
      const send = (value: number): Promise<unknown> =>
        kind === 'job' ? first.enqueue(jobs, value, { key: 'a' }) : first.publish(placed, value, { key: 'a' });
      await first.start();
      await send(1);
      await atLeast(1, runs);
      await busInternals(first).handlerControl.stop(Infinity);
      await send(2);
      gate.open();
      await first.drain(WAIT_MS);
      await second.start();
      await atLeast(2, runs);
      expect(runs).toEqual(['first 1', 'second 2']);
    });

    it('finish their running jobs when another member joins, and no job runs twice', async () => {
      const jobs = queue(kit.name('jobs'), json<number>(), { partitions: 4, sharing: 'partitions' });
      const gate = new Gate();
      const started: string[] = [];
      const worker = (name: string) => {
        const bus = kit.bus('worker');
        const handler = bus.work(jobs, async (job) => {
          started.push(`${name} ${job}`);
          await gate.passed;
        });
        return { bus, handler };
      };
      const first = worker('first');
      await first.bus.start();
      for (let job = 0; job < 8; job++) await first.bus.enqueue(jobs, job, { key: `key ${job}` });
      await atLeast(8, started);
      const second = worker('second');
      const starting = second.bus.start();
      const engine = await kit.engine();
      const joined = async (): Promise<boolean> =>
        (await engine.capabilities.members.count(jobs.name, `${jobs.name}.workers`)) === 2;
      await until('the other has joined', joined, WAIT_MS);
      gate.open();
      await starting;
      await until('each worker has two partitions', () => second.handler.health().assigned.length === 2, WAIT_MS);
      await first.bus.enqueue(jobs, 8);
      await atLeast(9, started);
      expect(started.slice(0, 8).every((each) => each.startsWith('first'))).toBe(true);
      expect(started).toHaveLength(9);
    });
  });
}
