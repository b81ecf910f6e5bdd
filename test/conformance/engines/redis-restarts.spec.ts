import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { Bus, RetryLater, fixed, queue, text } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { type RedisServer, describeUnless, startRedis, until, whyLeftOut } from '@trunkline/testing';

const HOOK_MS = 30_000;
const COUNT = 3_000;
const BAD = 7;
const PAUSE_MS = 1_000;

describeUnless(whyLeftOut('redis-server'), 'a job that is retried on redis', () => {
  let server: RedisServer;
  const buses: Bus[] = [];
  beforeAll(async () => {
    server = await startRedis();
  }, HOOK_MS);
  afterEach(async () => {
    await Promise.all(buses.splice(0).map((bus) => bus.close()));
  });
  afterAll(() => server.close());

  /** What all processes have done with a queue. Every job is fine but `BAD`, which fails when all others are done. */
  function journalOf(name: string, others: number, failure: () => Error) {
    const jobs = queue(name, text(), { partitions: 1 });
    const done: number[] = [];
    const failed: { readonly attempt: number; readonly atMs: number }[] = [];
    const work = async (): Promise<Bus> => {
      const engine = redis({ url: server.url });
      const bus = new Bus({ service: 'mail', engine, clock: nodeClock, random: nodeRandom });
      buses.push(bus);
      const handle = async (said: string, { attempt }: { readonly attempt: number }): Promise<void> => {
        const job = Number(said);
        if (job !== BAD) return void done.push(job);
        await until('all others are done', () => done.length >= others);
        failed.push({ attempt, atMs: Date.now() });
        throw failure();
      };
      bus.work(jobs, handle, { retry: { attempts: 3, backoff: fixed(PAUSE_MS) } });
      await bus.start();
      return bus;
    };
    return { jobs, done, failed, work };
  }

  it('has as many attempts as it was given, whoever makes them, and what is done behind it is not done again', async () => {
    const { jobs, done, failed, work } = journalOf('mail', COUNT - 1, () => new Error('no such address'));
    let bus = await work();
    await Promise.all(Array.from({ length: COUNT }, (_, job) => bus.enqueue(jobs, String(job), { key: String(job) })));
    for (const attempt of [1, 2]) {
      await until('it has failed once more', () => failed.length >= attempt);
      await bus.close();
      bus = await work();
      const lag = await bus.figures().handlers[0]?.lag();
      // What is done behind it does not wait. After a start that took longer than its pause, it may be given up itself.
      expect(failed.length < 3 ? [1] : [0, 1]).toContain(lag);
    }
    await until('it is given up', () => bus.health().lanes[0]?.deadLettered === 1);
    expect(failed.map(({ attempt }) => attempt)).toEqual([1, 2, 3]);
    expect(done).toHaveLength(COUNT - 1);
  }, 60_000);

  it('and was put off is not begun sooner because its worker begins anew', async () => {
    const { jobs, failed, work } = journalOf('bills', 0, () => new RetryLater(PAUSE_MS));
    const first = await work();
    await first.enqueue(jobs, String(BAD));
    await until('it is put off', () => failed.length === 1);
    await first.close();
    await work();
    await until('it comes again', () => failed.length === 2);
    expect(failed[1]!.atMs - failed[0]!.atMs).toBeGreaterThanOrEqual(PAUSE_MS - 5); // Timers of Node may fire a little early.
    expect(failed[1]!.attempt).toBe(2);
  }, 60_000);
});
