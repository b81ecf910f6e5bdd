import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { Bus, RetryLater, fixed, queue, text } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { type RedisServer, describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';

const HOOK_MS = 30_000;
const COUNT = 3_000;
const FAILING_JOB = 7;
const BACKOFF_MS = 1_000;

describeUnless(whyLeftOut('redis-server'), 'a job that is retried on Redis', () => {
  let server: RedisServer;
  const buses: Bus[] = [];
  beforeAll(async () => {
    server = await startRedis();
  }, HOOK_MS);
  afterEach(async () => {
    await Promise.all(buses.splice(0).map((bus) => bus.close()));
  });
  afterAll(() => server.close());

  /** Records what all workers do with a queue. Only `FAILING_JOB` fails, once all other jobs are done. */
  function createJournal(name: string, others: number, failure: () => Error) {
    const jobs = queue(name, text(), { partitions: 1 });
    const done: number[] = [];
    const failed: { readonly attempt: number; readonly atMs: number }[] = [];
    const work = async (): Promise<Bus> => {
      const engine = redis({ url: server.url });
      const bus = new Bus({ service: 'mail', engine, clock: nodeClock, random: nodeRandom });
      buses.push(bus);
      const handle = async (payload: string, { attempt }: { readonly attempt: number }): Promise<void> => {
        const job = Number(payload);
        if (job !== FAILING_JOB) return void done.push(job);
        await until('all other jobs are done', () => done.length >= others);
        failed.push({ attempt, atMs: Date.now() });
        throw failure();
      };
      bus.work(jobs, handle, { retry: { attempts: 3, backoff: fixed(BACKOFF_MS) } });
      await bus.start();
      return bus;
    };
    return { jobs, done, failed, work };
  }

  it('keeps its attempt count across worker restarts, and finished later jobs do not run again', async () => {
    const { jobs, done, failed, work } = createJournal('mail', COUNT - 1, () => new Error('no such address'));
    let bus = await work();
    await Promise.all(Array.from({ length: COUNT }, (_, job) => bus.enqueue(jobs, String(job), { key: String(job) })));
    for (const attempt of [1, 2]) {
      await until('the job has failed again', () => failed.length >= attempt);
      await bus.close();
      bus = await work();
      const lag = await bus.metrics().handlers[0]?.lag();
      // Finished later jobs are not lag. If the restart outlasted the backoff, the job may be dead-lettered already.
      expect(failed.length < 3 ? [1] : [0, 1]).toContain(lag);
    }
    await until('the job is dead-lettered', () => bus.health().lanes[0]?.deadLettered === 1);
    expect(failed.map(({ attempt }) => attempt)).toEqual([1, 2, 3]);
    expect(done).toHaveLength(COUNT - 1);
  }, 60_000);

  it('keeps its RetryLater delay across a worker restart', async () => {
    const { jobs, failed, work } = createJournal('bills', 0, () => new RetryLater(BACKOFF_MS));
    const first = await work();
    await first.enqueue(jobs, String(FAILING_JOB));
    await until('the job is postponed', () => failed.length === 1);
    await first.close();
    await work();
    await until('the job is retried', () => failed.length === 2);
    expect(failed[1]!.atMs - failed[0]!.atMs).toBeGreaterThanOrEqual(BACKOFF_MS - 5); // Node's timers can fire slightly early.
    expect(failed[1]!.attempt).toBe(2);
  }, 60_000);
});
