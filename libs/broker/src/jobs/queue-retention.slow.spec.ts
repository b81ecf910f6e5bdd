import { afterEach, describe, expect, it } from '@jest/globals';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import type { PartitionLog } from '@trunkline/broker-log';
import { startTestBroker, type TestBroker, until } from '@trunkline/test-support';
import { valuesOf } from '../../test/requests.js';
import { jobsOf, TestQueue, YEAR_MS } from '../../test/test-queue.js';
import { loadJournal } from './load-journal.js';

const DAY_MS = 86_400_000;
/** Past the retention, but not so far that segments are overdue. */
const EXPIRED_MS = 10 * DAY_MS;
const SMALL_SEGMENTS = { 'segment.bytes': '1048576' };
let node: TestBroker;
afterEach(() => node.stop());

async function start(configs = {}, config = {}): Promise<TestQueue> {
  node = await startTestBroker({ config });
  const queue = new TestQueue(() => node);
  await queue.create(configs);
  return queue;
}

async function addLarge(queue: TestQueue, count: number): Promise<void> {
  for (let left = count; left > 0; left--) await queue.add([{ value: 'x'.repeat(500_000), key: 'same' }]);
}

describe('retention in a queue', () => {
  it('frees finished jobs beside one that is due next year, a failed one and a result', async () => {
    const queue = await start();
    const later = { id: 'later', key: 'k', value: 'next year', dueAtMs: Date.now() + YEAR_MS, timestampMs: 1_000 };
    await queue.add([{ id: 'failed', value: 'f' }, { id: 'done', value: 'd' }, later], { compression: 'gzip' });
    const [failed, done] = await queue.claim();
    await queue.settle(
      { token: failed!.token, kind: 'fail', error: { code: 'REJECTED', text: 'no' } },
      { token: done!.token, kind: 'complete', result: utf8('r'.repeat(1_000)) },
    );
    for (const round of ['a record', 'its copy']) {
      await addLarge(queue, 2);
      await queue.drain();
      await queue.applyRetention(Date.now() + EXPIRED_MS);
      expect({ round, isFreed: queue.partition.log.sizeBytes < 5_000 }).toEqual({ round, isFreed: true });
      await node.restart();
    }
    const { record } = (await queue.lookup('later'))!;
    const headers = record!.headers.map(({ key, value }) => `${key}=${fromUtf8(value!)}`);
    expect(headers).toEqual(['tl-job-id=later', `tl-not-before=${later.dueAtMs}`]);
    expect(fromUtf8(record!.key!)).toBe('k');
    expect(record).toMatchObject({ offset: 2, timestampMs: 1_000 });
    expect((await queue.lookup('done'))?.result).toBe('r'.repeat(1_000));
    await queue.run((jobs, now) => [jobs.change('failed', 'retry', now), jobs.change('later', 'runNow', now)]);
    expect(await queue.drain()).toEqual(['f', 'next year']);
  });

  it('keeps stack traces out of memory, and copies them and kept payloads', async () => {
    const queue = await start();
    await queue.run((jobs) =>
      jobs.setRetention({ keepFinishedMs: YEAR_MS, keepFinishedCount: 9, keepsPayloads: true }),
    );
    await queue.add([
      { id: 'retrying', value: 'r' },
      { id: 'done', value: 'd' },
    ]);
    const [retrying, done] = await queue.claim();
    const failure = { error: { code: 'REJECTED', text: 'no' }, stack: 'at ☃', delayMs: YEAR_MS, attempt: 2 };
    await queue.settle({ token: retrying!.token, kind: 'retry', ...failure }, { token: done!.token, kind: 'complete' });
    await addLarge(queue, 2);
    await queue.drain();
    await queue.applyRetention(Date.now() + EXPIRED_MS);
    expect(queue.partition.log.sizeBytes).toBeLessThan(5_000);
    await node.restart();
    const job = (await queue.run((jobs) => jobs.lookup('retrying')))!;
    expect(job.stack).toEqual(expect.any(Number));
    expect(await (await queue.jobs()).readStacks([job])).toEqual(['at ☃']);
    expect(await queue.lookup('done')).toMatchObject({ state: 'completed', value: 'd' });
  });

  it('keeps the result of an imported job, and the record of one that was imported as failed', async () => {
    const queue = await start();
    const past = { enqueuedAtMs: 1_000, finishedAtMs: Date.now() };
    // The first byte of this value is also the kind of a result record.
    const done = { id: 'done', value: '\u0002result', history: { ...past, state: 'completed' } } as const;
    const failed = { id: 'failed', value: 'f', history: { ...past, state: 'failed' } } as const;
    await queue.add([done, failed], { compression: 'gzip' });
    for (const round of ['a record', 'its copy']) {
      expect((await queue.lookup('done'))?.result).toBe(done.value);
      await addLarge(queue, 2);
      await queue.drain();
      await queue.applyRetention(Date.now() + EXPIRED_MS);
      expect({ round, isFreed: queue.partition.log.sizeBytes < 5_000 }).toEqual({ round, isFreed: true });
      await node.restart();
    }
    expect((await queue.lookup('done'))?.result).toBe(done.value);
    await queue.run((jobs, now) => jobs.change('failed', 'retry', now));
    expect(await queue.drain()).toEqual(['f']);
  });

  it('neither deletes nor copies a backlog, whatever the size that it inherits', async () => {
    const queue = await start(SMALL_SEGMENTS, { 'log.retention.bytes': '1' });
    await addLarge(queue, 8);
    const [first] = await queue.claim();
    await queue.settle({ token: first!.token, kind: 'complete' });
    const { log } = queue.partition;
    const { endOffset } = log;
    await queue.applyRetention(Date.now() + EXPIRED_MS);
    expect({ startOffset: log.startOffset, endOffset: log.endOffset }).toEqual({ startOffset: 0, endOffset });
    expect(await queue.drain()).toHaveLength(7);
    await queue.applyRetention();
    expect(log.sizeBytes).toBeLessThan(1_100_000);
  });

  it('appends nothing for a machine that was discarded while it copied', async () => {
    const queue = await start();
    await queue.add([{ id: 'later', value: 'next year', dueAtMs: Date.now() + YEAR_MS }]);
    await addLarge(queue, 1);
    await queue.drain();
    const jobs = await queue.jobs();
    const { log } = queue.partition;
    const { endOffset } = log;
    const append = log.appendAsLeader.bind(log);
    const defect = (): never => {
      throw new Error('a defect');
    };
    log.appendAsLeader = (...batch) => {
      queueMicrotask(() => expect(() => jobs.run(defect)).toThrow());
      return append(...batch);
    };
    await queue.applyRetention(Date.now() + EXPIRED_MS);
    log.appendAsLeader = append;
    expect({ startOffset: log.startOffset, appended: log.endOffset - endOffset }).toEqual({
      startOffset: 0,
      appended: 1,
    });
    expect(queue.problems).toEqual([expect.stringContaining('a defect')]);
    await until('it is loaded again', () => queue.problems.length === 0);
    expect((await queue.lookup('later'))?.value).toBe('next year');
  });

  it('does not rewrite an idle queue at every check', async () => {
    const queue = await start();
    await queue.add([{ value: 'later', dueAtMs: Date.now() + YEAR_MS }]);
    await addLarge(queue, 1);
    await queue.drain();
    await queue.applyRetention(Date.now() + EXPIRED_MS);
    const { startOffset, endOffset } = queue.partition.log;
    await queue.applyRetention(Date.now() + EXPIRED_MS + DAY_MS);
    expect(startOffset).toBeGreaterThan(0);
    expect(queue.partition.log.endOffset).toBe(endOffset);
  });

  it('runs on the broker’s own checks, and replaces compaction', async () => {
    const checks = { 'log.retention.check.interval.ms': '20', 'log.cleaner.backoff.ms': '10' };
    const policy = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '1', 'retention.ms': '50' };
    const queue = await start({ ...SMALL_SEGMENTS, ...policy }, checks);
    await addLarge(queue, 5);
    await queue.add([{ value: 'without a key' }]);
    await until('the last segment has expired', () => (queue.partition.log as PartitionLog).segmentCount >= 4);
    expect(
      await valuesOf((...request) => node.send(...request), 'q', 0).then((all) =>
        all.filter(({ length }) => length === 500_000),
      ),
    ).toHaveLength(5);
    expect(await queue.drain()).toHaveLength(6);
    await until('the space is freed', () => queue.partition.log.sizeBytes < 5_000);
  });
});

describe('DeleteRecords in a queue', () => {
  it('deletes finished jobs only, and keeps the journal', async () => {
    const queue = await start();
    await queue.add(jobsOf(3, (index) => ({ id: `${index}`, value: `${index}` })));
    const [first] = await queue.claim({ count: 1 });
    await queue.settle({ token: first!.token, kind: 'complete' });
    await expect(queue.deleteRecords(-1)).rejects.toThrow('POLICY_VIOLATION');
    expect(queue.partition.log.startOffset).toBe(0);
    await queue.deleteRecords(1);
    expect(await queue.drain()).toEqual(['1', '2']);
    const { endOffset } = queue.partition.log;
    await queue.deleteRecords(-1);
    expect(queue.partition.log.startOffset).toBe(endOffset);
    await node.restart();
    expect(await queue.counts()).toEqual({ completed: 3 });
  });
});

describe('a snapshot', () => {
  it('spares a new leader the payloads before it', async () => {
    const queue = await start({ 'trunkline.flush': 'os' });
    await addLarge(queue, 36);
    await queue.counts();
    await node.restart();
    await queue.jobs();
    const { log } = queue.partition;
    const read = log.read.bind(log);
    let readBytes = 0;
    log.read = async (...range) => {
      const result = await read(...range);
      readBytes += result.sizeBytes;
      return result;
    };
    const { replay } = await loadJournal(log, {}, async () => {});
    expect(replay.finish({ wallMs: 0, monotonicMs: 0 }).size).toBe(36);
    expect(readBytes).toBeLessThan(3_000_000);
  });
});
