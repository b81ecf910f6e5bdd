import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Bus, queue, text, topic } from '@trunkline/bus';
import { sharedChannels } from '@trunkline/bus/engine';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { type RedisServer, describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';

const WAIT_MS = 30_000;
/** Applies to events and to finished jobs. */
const SHORT_RETENTION = { retentionMs: 1_000, replayMs: 0 };
const Jobs = queue('renders', text(), { partitions: 1, priorities: true });
const Events = topic('rendered', text(), { partitions: 1 });
const JOBS = Array.from({ length: 10 }, (_, index) => `page ${index}`);

function describeRetention(jobStore: boolean): void {
  let server: RedisServer;
  const opened: Bus[] = [];
  beforeAll(async () => {
    server = await startRedis();
  }, WAIT_MS);
  afterAll(() => server.close());

  const createBus = (): Bus => {
    const engine = redis({ url: server.url, jobStore, ...SHORT_RETENTION });
    const created = new Bus({ service: 'render', engine, clock: nodeClock, random: nodeRandom });
    opened.push(created);
    return created;
  };
  const closeAll = () => Promise.all(opened.splice(0).map((each) => each.close()));
  const streamLength = (channel: string): number => Number(server.cli('xlen', `tl:{${channel}/0}:log`));
  const expiresInMs = (channel: string): number => Number(server.cli('pttl', `tl:{${channel}/0}:log`));

  it('bounds the journal by its size', async () => {
    const { journal } = sharedChannels();
    const engine = redis({ url: server.url });
    await engine.start();
    try {
      await engine.ensure([journal]);
      const record = { channel: journal.channel, value: new Uint8Array(1e6), headers: new Map(), isBestEffort: true };
      for (let count = 0; count < 34; count++) await engine.publish([record]);
      await until('it is trimmed', () => streamLength(journal.channel) <= 9, WAIT_MS);
      expect(streamLength(journal.channel)).toBeGreaterThan(1);
    } finally {
      await engine.close();
    }
  });

  it('keeps unfinished jobs of both priorities, and removes them once they are done', async () => {
    try {
      const sender = createBus();
      await sender.start();
      for (const job of JOBS) await sender.enqueue(Jobs, job);
      await sender.enqueue(Jobs, 'urgent', { priority: 'high' });
      await sender.publish(Events, 'an event that is written later'); // It would expire last if the retention applied to jobs too.
      await closeAll();
      await until('the event has expired', () => expiresInMs('rendered') === -2, WAIT_MS);
      const lengths = [streamLength('renders'), streamLength('renders.high')];
      expect(lengths).toEqual(jobStore ? [JOBS.length + 1, 0] : [JOBS.length, 1]);

      const done: string[] = [];
      const worker = createBus();
      worker.work(Jobs, (job) => void done.push(job));
      await worker.start();
      await until('every job is done', () => done.length === JOBS.length + 1, WAIT_MS);
      expect(done.toSorted()).toEqual([...JOBS, 'urgent']);
      await until('the jobs are trimmed', () => streamLength('renders') + streamLength('renders.high') === 0, WAIT_MS);
    } finally {
      await closeAll();
    }
  }, 90_000);

  it('keeps jobs while their workers are paused, and lets the stream expire once all are done', async () => {
    try {
      const worker = createBus();
      const done: string[] = [];
      const handler = worker.work(Jobs, (job) => void done.push(job));
      const subscriber = worker.subscribe(Events, () => {});
      handler.pause();
      subscriber.pause();
      await worker.start();
      for (const job of JOBS) await worker.enqueue(Jobs, job);
      await worker.publish(Events, 'too old');
      server.cli('persist', 'tl:{rendered/0}:log'); // Forces removal by trimming, as happens on a busy topic.
      await until('the event was trimmed', () => streamLength('rendered') === 0, WAIT_MS);
      expect([streamLength('renders'), expiresInMs('renders')]).toEqual([JOBS.length, -1]);
      handler.resume();
      await until('every job is done', () => done.length === JOBS.length, WAIT_MS);
      await closeAll();
      await until('the stream has expired', () => expiresInMs('renders') === -2, WAIT_MS);
    } finally {
      await closeAll();
    }
  }, 90_000);
}

describeUnless(whyLeftOut('redis-server'), 'retention on Redis', () => {
  describe.each([true, false])('with jobStore: %s', describeRetention);
});
