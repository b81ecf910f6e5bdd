import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Bus, RetryLater, fixed, queue, text } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaClient, KafkaEngine } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { GroupHeartbeat } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { HoldingNetwork } from './holding-network.js';

const COUNT = 3_000;
const FAILING_JOB = 7;
const BACKOFF_MS = 1_000;
const Jobs = queue('jobs', text(), { partitions: 1 });
/** Pads the job so that no single fetch returns all of them. */
const jobOf = (number: number): string => String(number).padEnd(1_000);

let broker: EmbeddedBroker;
const buses: Bus[] = [];
beforeEach(async () => {
  broker = await EmbeddedBroker.start({ memory: true, set: { 'group.min.session.timeout.ms': '500' } });
});
afterEach(async () => {
  await Promise.all(buses.splice(0).map((bus) => bus.close()));
  await broker.close();
});

/** Records what all workers have done. */
class Journal {
  readonly done: number[] = [];
  readonly failed: { readonly attempt: number; readonly atMs: number }[] = [];

  constructor(readonly others: number) {}

  /** Starts another worker. Only `FAILING_JOB` fails, once all other jobs are done. */
  async startWorker(failure: () => Error, network = new HoldingNetwork(), graceMs = 10_000): Promise<Bus> {
    const engine = new KafkaEngine({ brokers: [broker.bootstrap], graceMs, heartbeatMs: 100 }, { network });
    const bus = new Bus({ service: 'mail', engine, clock: nodeClock, random: nodeRandom });
    buses.push(bus);
    bus.work(
      Jobs,
      async (payload, { attempt }) => {
        const job = Number(payload);
        if (job !== FAILING_JOB) return void this.done.push(job);
        await until('all other jobs are done', () => this.done.length >= this.others);
        this.failed.push({ attempt, atMs: Date.now() });
        throw failure();
      },
      { leaseMs: graceMs, retry: { attempts: 3, backoff: fixed(BACKOFF_MS) } },
    );
    await bus.start();
    return bus;
  }

  get attempts(): readonly number[] {
    return this.failed.map(({ attempt }) => attempt);
  }
}

async function enqueueAll(bus: Bus): Promise<void> {
  await Promise.all(Array.from({ length: COUNT }, (_, job) => bus.enqueue(Jobs, jobOf(job), { key: String(job) })));
}

it('a failing job blocks none of thousands of others, and keeps its attempt count across worker restarts', async () => {
  const journal = new Journal(COUNT - 1);
  const broken = (): Error => new Error('no such address');
  let bus = await journal.startWorker(broken);
  await enqueueAll(bus);
  for (const attempt of [1, 2]) {
    await until('the job has failed again', () => journal.failed.length >= attempt);
    await bus.close();
    bus = await journal.startWorker(broken);
  }
  await until('the job is dead-lettered', () => bus.health().lanes[0]?.deadLettered === 1);
  expect(journal.attempts).toEqual([1, 2, 3]);
  expect(journal.done).toHaveLength(COUNT - 1);
});

it('a job keeps its RetryLater delay across a worker restart', async () => {
  const journal = new Journal(0);
  const later = (): Error => new RetryLater(BACKOFF_MS);
  const first = await journal.startWorker(later);
  await first.enqueue(Jobs, jobOf(FAILING_JOB));
  await until('the job is postponed', () => journal.failed.length === 1);
  await first.close();
  await journal.startWorker(later);
  await until('the job is retried', () => journal.failed.length === 2);
  const [before, after] = journal.failed;
  expect(after!.attempt).toBe(2);
  expect(after!.atMs - before!.atMs).toBeGreaterThanOrEqual(BACKOFF_MS - 5); // Node's timers can fire slightly early.
});

it('finished jobs do not run again after an earlier, postponed job is deleted from the log', async () => {
  const journal = new Journal(19);
  const later = (): Error => new RetryLater(60_000);
  const first = await journal.startWorker(later);
  for (let job = 0; job < 20; job++) await first.enqueue(Jobs, jobOf(job));
  await until('all other jobs are done', () => journal.failed.length === 1);
  await first
    .native(KafkaClient)
    .admin()
    .topics.deleteRecords([{ topic: 'jobs', partition: 0, before: 12 }]);
  await first.close();
  const second = await journal.startWorker(later);
  await second.enqueue(Jobs, jobOf(20));
  await until('the last job is done', () => journal.done.includes(20));
  expect(journal.done).toHaveLength(20);
  expect(journal.attempts).toEqual([1]);
});

it("finished jobs behind a postponed job do not run again after their worker's session expires", async () => {
  const journal = new Journal(COUNT - 1);
  const network = new HoldingNetwork();
  const later = (): Error => new RetryLater(60_000);
  const first = await journal.startWorker(later, network, 3_000); // The session must outlast the processing of all jobs.
  await enqueueAll(first);
  await until('the job is postponed', () => journal.failed.length === 1);
  const [metrics] = first.metrics().handlers;
  await until('the progress is committed', async () => (await metrics?.lag()) === 1);
  journal.done.length = 0;
  journal.failed.length = 0;
  network.hold(GroupHeartbeat);
  const second = await journal.startWorker(later);
  await second.enqueue(Jobs, jobOf(COUNT));
  await until('the last job is done', () => journal.done.includes(COUNT));
  expect(journal.done).toEqual([COUNT]);
  expect(journal.attempts).toEqual([]);
});
