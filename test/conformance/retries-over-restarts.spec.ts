import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Bus, RetryLater, fixed, queue, text } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaClient, KafkaEngine } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { Heartbeat } from '@trunkline/protocol';
import { until } from '@trunkline/testing';
import { HoldingNetwork } from './holding-network.js';

const COUNT = 3_000;
const BAD = 7;
const PAUSE_MS = 1_000;
const Jobs = queue('jobs', text(), { partitions: 1 });
/** So long that no fetch brings all of them. */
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

/** What all processes have done. */
class Journal {
  readonly done: number[] = [];
  readonly failed: { readonly attempt: number; readonly atMs: number }[] = [];

  constructor(readonly others: number) {}

  /** One more process that works. Every job is fine but `BAD`, which fails when all others are done. */
  async work(failure: () => Error, network = new HoldingNetwork(), sessionTimeoutMs = 10_000): Promise<Bus> {
    const engine = new KafkaEngine({ brokers: [broker.bootstrap], sessionTimeoutMs, heartbeatMs: 100 }, { network });
    const bus = new Bus({ service: 'mail', engine, clock: nodeClock, random: nodeRandom });
    buses.push(bus);
    bus.work(
      Jobs,
      async (said, { attempt }) => {
        const job = Number(said);
        if (job !== BAD) return void this.done.push(job);
        await until('all others are done', () => this.done.length >= this.others);
        this.failed.push({ attempt, atMs: Date.now() });
        throw failure();
      },
      { retry: { attempts: 3, backoff: fixed(PAUSE_MS) } },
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

it('a job that fails holds up none of thousands, and has as many attempts as it was given, whoever makes them', async () => {
  const journal = new Journal(COUNT - 1);
  const broken = (): Error => new Error('no such address');
  let bus = await journal.work(broken);
  await enqueueAll(bus);
  for (const attempt of [1, 2]) {
    await until('it has failed once more', () => journal.failed.length >= attempt);
    await bus.close();
    bus = await journal.work(broken);
  }
  await until('it is given up', () => bus.health().lanes[0]?.deadLettered === 1);
  expect(journal.attempts).toEqual([1, 2, 3]);
  expect(journal.done).toHaveLength(COUNT - 1);
});

it('a job that is put off is not begun sooner because its worker begins anew', async () => {
  const journal = new Journal(0);
  const later = (): Error => new RetryLater(PAUSE_MS);
  const first = await journal.work(later);
  await first.enqueue(Jobs, jobOf(BAD));
  await until('it is put off', () => journal.failed.length === 1);
  await first.close();
  await journal.work(later);
  await until('it comes again', () => journal.failed.length === 2);
  const [before, after] = journal.failed;
  expect(after!.attempt).toBe(2);
  expect(after!.atMs - before!.atMs).toBeGreaterThanOrEqual(PAUSE_MS - 5); // Timers of Node may fire a little early.
});

it('what was done behind a job that is no longer kept is not done again', async () => {
  const journal = new Journal(19);
  const later = (): Error => new RetryLater(60_000);
  const first = await journal.work(later);
  for (let job = 0; job < 20; job++) await first.enqueue(Jobs, jobOf(job));
  await until('all others are done', () => journal.failed.length === 1);
  await first
    .native(KafkaClient)
    .admin()
    .topics.deleteRecords([{ topic: 'jobs', partition: 0, before: 12 }]);
  await first.close();
  const second = await journal.work(later);
  await second.enqueue(Jobs, jobOf(20));
  await until('it has come to the end', () => journal.done.includes(20));
  expect(journal.done).toHaveLength(20);
  expect(journal.attempts).toEqual([1]);
});

it('a worker that goes without a word leaves what it has done behind a job that waits', async () => {
  const journal = new Journal(COUNT - 1);
  const network = new HoldingNetwork();
  const later = (): Error => new RetryLater(60_000);
  const first = await journal.work(later, network, 3_000); // Its session must outlast the thousands.
  await enqueueAll(first);
  await until('it is put off', () => journal.failed.length === 1);
  const [figures] = first.figures().handlers;
  await until('the group knows', async () => (await figures?.lag()) === 1);
  journal.done.length = 0;
  journal.failed.length = 0;
  network.hold(Heartbeat);
  const second = await journal.work(later);
  await second.enqueue(Jobs, jobOf(COUNT));
  await until('it has come to the end', () => journal.done.includes(COUNT));
  expect(journal.done).toEqual([COUNT]);
  expect(journal.attempts).toEqual([]);
});
