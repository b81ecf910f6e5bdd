import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from '@jest/globals';
import { type Clock, utf8 } from '@trunkline/kernel';
import { compression, crc32c, NodeDisk, nodeClock } from '@trunkline/platform';
import {
  ConsumerGroupHeartbeat,
  DeleteTopics,
  errorName,
  JoinGroup,
  ShareGroupHeartbeat,
} from '@trunkline/kafka-protocol';
import { batchesIn, buildBatch, buildEndTransactionMarker, RecordBatch } from '@trunkline/kafka-records';
import { startTestBroker, type TestBroker, type TestBrokerOptions, until } from '@trunkline/test-support';
import { FIRST_SEGMENT } from '../../test/test-partition.js';
import { jobsOf, purge, recordOf, TestQueue, YEAR_MS } from '../../test/test-queue.js';
import { buildQueueBatch, encodeJournalRecord } from './queue-records.js';

let node: TestBroker;
afterEach(() => node.stop());

async function start(options: TestBrokerOptions = {}, configs = {}): Promise<TestQueue> {
  node = await startTestBroker(options);
  const queue = new TestQueue(() => node);
  await queue.create(configs);
  return queue;
}

describe('the jobs of a queue', () => {
  it.each(['none', 'gzip', 'lz4'] as const)('are its records, with the options in their headers (%s)', async (type) => {
    const queue = await start();
    const jobs = [
      { value: 'a1', key: 'a', id: 'first', timestampMs: 1_000 },
      { value: 'a2', key: 'a' },
      { value: 'skipped', id: 'first' },
      { value: 'later', dueAtMs: Date.now() + YEAR_MS },
      { value: 'b' },
    ];
    await queue.add(jobs, { compression: type });
    expect(await queue.lookup('first')).toMatchObject({ state: 'waiting', record: { offset: 0, timestampMs: 1_000 } });
    expect(await queue.drain()).toEqual(['a1', 'b', 'a2']);
    expect(await queue.counts()).toEqual({ delayed: 1, completed: 1 });
  });

  it('keep their states, leases and results over a restart', async () => {
    const queue = await start();
    await queue.add(['small', 'large', 'running'].map((id) => ({ id, value: id })));
    const [small, large, running] = await queue.claim();
    await queue.settle(
      { token: small!.token, kind: 'complete', result: utf8('s') },
      { token: large!.token, kind: 'complete', result: utf8('L'.repeat(2_000_000)) },
    );
    await queue.add([{ id: 'unjournaled', value: 'new' }]);
    await node.restart();
    expect((await queue.lookup('small'))?.result).toBe('s');
    expect((await queue.lookup('large'))?.result).toHaveLength(2_000_000);
    expect(await queue.drain()).toEqual(['new']);
    expect(await queue.settle({ token: running!.token, kind: 'complete' })).toEqual([true]);
  });

  it('keep the order of their times if they fall due while the broker is down', async () => {
    let aheadMs = 0;
    const clock: Clock = {
      nowMs: () => nodeClock.nowMs() + aheadMs,
      monotonicMs: () => nodeClock.monotonicMs(),
      after: (delayMs, run) => nodeClock.after(delayMs, run),
    };
    const queue = await start({ clock });
    const delayed = (hours: number) => ({ value: `${hours} h`, key: 'k', dueAtMs: Date.now() + hours * 3_600_000 });
    await queue.add([delayed(3)]);
    await queue.counts(); // Only this job is in the journal.
    await queue.add([delayed(2), delayed(1)]);
    aheadMs = 4 * 3_600_000;
    await node.restart();
    expect(await queue.drain()).toEqual(['1 h', '2 h', '3 h']);
  });

  it('are indexed without a worker, in several steps for a large batch', async () => {
    const queue = await start();
    await queue.jobs();
    await queue.add(jobsOf(20_000, (index) => ({ value: `${index}`, timestampMs: Date.now() - 5_000 })));
    await until('all are indexed', () => node.broker.stats().jobs?.queues[0]?.counts.waiting === 20_000);
    expect(node.broker.stats().jobs?.queues[0]?.oldestWaitingMs).toBeGreaterThanOrEqual(5_000);
    expect(await queue.drain()).toEqual(jobsOf(20_000, (index) => ({ value: `${index}` })).map(({ value }) => value));
  });

  it('are purged in slices, which spare the jobs that arrive meanwhile', async () => {
    const queue = await start();
    await queue.add(jobsOf(20_000, () => ({ value: '' })));
    await queue.counts();
    const jobs = await queue.jobs();
    const purging = purge(jobs, false);
    queue.partition.append(RecordBatch.parse(buildBatch([recordOf({ value: 'new' })], { crc32c })), undefined);
    expect((await jobs.run((machine, now) => machine.stats(now))).counts.waiting).toBeGreaterThan(10_000);
    expect(await purging).toBe(20_000);
    expect(await queue.drain()).toEqual(['new']);
  });

  it('include a transaction only after its commit', async () => {
    const queue = await start();
    const stamp = (producerId: bigint) => ({ crc32c, producerId, producerEpoch: 0 });
    const write = (producerId: bigint, value: string): void => {
      const options = { ...stamp(producerId), baseSequence: 0, isTransactional: true };
      queue.partition.append(RecordBatch.parse(buildBatch([recordOf({ value })], options)), undefined);
    };
    const end = (producerId: bigint, type: 'COMMIT' | 'ABORT'): void => {
      const marker = buildEndTransactionMarker({ type, coordinatorEpoch: 0 }, Date.now(), stamp(producerId));
      queue.partition.append(RecordBatch.parse(marker), undefined);
    };
    await queue.add([{ value: 'before' }]);
    write(1n, 'aborted');
    write(2n, 'committed');
    expect(await queue.drain()).toEqual(['before']);
    end(1n, 'ABORT');
    await node.restart();
    expect(await queue.drain()).toEqual([]);
    end(2n, 'COMMIT');
    expect(await queue.drain()).toEqual(['committed']);
  });
});

describe('a watcher', () => {
  it('leases a new job inside its append, so that both share a write', async () => {
    const queue = await start();
    const jobs = await queue.jobs();
    const { log } = queue.partition;
    const seen: object[] = [];
    jobs.watch({
      available() {
        const leases = jobs.run((machine, now) => machine.claim(queue.demand(), now));
        if (Array.isArray(leases) && leases.length > 0) seen.push({ end: log.endOffset, durableEnd: log.durableEnd });
      },
    });
    await queue.add([{ value: 'a' }]);
    expect(seen).toEqual([{ end: 2, durableEnd: 0 }]);
    expect(queue.partition.highWatermark).toBe(2);
  });

  it('is notified of due jobs, finished jobs, revocations and the end', async () => {
    const queue = await start();
    const jobs = await queue.jobs();
    const events = new Set<string>();
    jobs.watch({
      available: () => void (jobs.run((machine) => machine.hasAvailable()) === true && events.add('available')),
      finished: ({ id, state }) => events.add(`${id} ${state}`),
      revoked: (worker) => events.add(`revoked from ${worker}`),
      ended: ({ code }) => events.add(code),
    });
    await queue.add([{ id: 'a', value: 'a', dueAtMs: Date.now() + 50 }]);
    await until('it is due', () => events.has('available'));
    await queue.claim();
    await queue.run((machine, now) => machine.change('a', 'cancel', now));
    await node.send(DeleteTopics, 5, { topicNames: ['q'], timeoutMs: 5_000 });
    expect(events).toEqual(new Set(['available', 'a cancelled', 'revoked from w', 'UNKNOWN_TOPIC_OR_PARTITION']));
    expect(() => jobs.run(() => {})).toThrow('was deleted');
    expect(node.broker.stats().jobs).toMatchObject({ memoryBytes: 0, queues: [] });
  });
});

describe('an idle queue', () => {
  it('has no timer', async () => {
    const timers = new Set<object>();
    const clock: Clock = {
      nowMs: () => nodeClock.nowMs(),
      monotonicMs: () => nodeClock.monotonicMs(),
      after(delayMs, run) {
        const timer = nodeClock.after(delayMs, () => (timers.delete(timer), run()));
        if (new Error().stack!.includes('JobLeader')) timers.add(timer);
        return { cancel: () => (timers.delete(timer), timer.cancel()) };
      },
    };
    const queue = await start({ clock });
    await queue.add([{ value: 'a' }, { value: 'waiting' }]);
    const [lease] = await queue.claim({ count: 1 });
    expect(timers.size).toBe(1);
    await queue.settle({ token: lease!.token, kind: 'complete' });
    expect(timers.size).toBe(0);
  });
});

describe('a full store', () => {
  it('rejects new jobs but not a retry, and accepts them again after a purge', async () => {
    const queue = await start({ config: { 'trunkline.job.store.max.bytes': '50000' } });
    await queue.jobs();
    const backlog = jobsOf(2_000, (index) => ({ value: `${index}` }));
    const producer = { producerId: 7n, producerEpoch: 0, baseSequence: 0 };
    await queue.add(backlog, producer);
    await expect(queue.add([{ value: 'x' }])).rejects.toThrow(/POLICY_VIOLATION.*trunkline.job.store.max.bytes/);
    expect(await queue.add(backlog, producer)).toBe(0);
    expect(queue.problems).toEqual([expect.stringContaining('is full')]);
    const [lease] = await queue.claim({ count: 1 });
    expect(await queue.settle({ token: lease!.token, kind: 'complete' })).toEqual([true]);
    expect(await purge(await queue.jobs(), true)).toBe(1_999);
    await queue.add([{ value: 'x' }]);
    expect(queue.problems).toEqual([]);
  });

  it('lets running jobs save checkpoints and emit, and keeps that output out of memory', async () => {
    const queue = await start({ config: { 'trunkline.job.store.max.bytes': '50000' } });
    await queue.jobs();
    await queue.add(jobsOf(2_000, (index) => ({ id: `${index}`, value: '', tenant: 'shop' })));
    expect(queue.problems).toEqual([expect.stringContaining('is full')]);
    const [{ token }] = await queue.claim({ count: 1 });
    const outcomes = await queue.run((jobs, now) => [
      jobs.checkpoint(token, '1'),
      jobs.emit(token, 0, [utf8('x'.repeat(10_000))]),
      jobs.changeTenant('shop', { concurrency: 5 }, now),
    ]);
    expect(outcomes).toEqual([true, 'stored', true]);
    expect(await queue.run((jobs) => typeof jobs.report('0')!.outputs[0]!.value)).toBe('number');
    expect(await queue.output('0')).toEqual([`1 ${'x'.repeat(10_000)}`]);
  });

  it('appends no result or output that it does not keep', async () => {
    const queue = await start();
    await queue.add([{ id: 'a', value: 'a' }]);
    const [{ token }] = await queue.claim({ count: 1 });
    const item = new Uint8Array(100_000);
    await queue.run((jobs) => jobs.emit(token, 0, [item]));
    const { sizeBytes } = queue.partition.log;
    const outcomes = await queue.run((jobs, now) => ({
      repeated: jobs.emit(token, 0, [item]),
      tooLarge: jobs.emit(token, 1, [new Uint8Array(300_000)]),
      unknownLease: jobs.settle({ token: token + 1_000, kind: 'complete', result: item }, now),
    }));
    expect(outcomes).toEqual({ repeated: 'stored', tooLarge: 'full', unknownLease: false });
    expect(queue.partition.log.sizeBytes - sizeBytes).toBeLessThan(item.length);
  });

  it('can be drained below the disk reserve', async () => {
    let freeBytes = 1e12;
    const disk = Object.assign(new NodeDisk(), { space: async () => ({ freeBytes, totalBytes: 1e12 }) });
    const queue = await start({ disk });
    await queue.add([{ id: 'a', value: 'a' }]);
    freeBytes = 1_000;
    await node.restart();
    await expect(queue.add([{ value: 'x' }])).rejects.toThrow('the disk is almost full');
    expect(await queue.drain()).toEqual(['a']);
    expect((await queue.lookup('a'))?.state).toBe('completed');
  });
});

describe('health', () => {
  it('shows a journal that cannot be replayed', async () => {
    const queue = await start();
    await queue.add([{ value: 'a' }]);
    const record = encodeJournalRecord({ replayFrom: 1, entry: Uint8Array.of(99) });
    queue.partition.append(buildQueueBatch(record, Date.now(), crc32c), undefined);
    await node.restart();
    await expect(queue.jobs()).rejects.toThrow(/KAFKA_STORAGE_ERROR.*unknown version 99/);
    expect(queue.problems).toEqual([expect.stringMatching(/^queue q-0: .*unknown version 99/)]);
  });

  it('shows an unreadable payload, while the other jobs run', async () => {
    const queue = await start();
    await queue.add([{ value: 'damaged'.repeat(1_000) }]);
    await queue.add([{ value: 'intact' }]);
    await queue.counts();
    await node.broker.close();
    const file = join(node.dataDir, 'q-0', FIRST_SEGMENT);
    const bytes = await readFile(file);
    expect([...batchesIn(bytes)].map((batch) => [...batch.records(compression)].length)).toEqual([1, 1, 1]);
    bytes[100]! ^= 1;
    await writeFile(file, bytes);
    await node.restart();
    expect((await queue.claim()).map(({ value }) => value)).toEqual([undefined, 'intact']);
    expect(queue.problems).toContainEqual(expect.stringContaining('queue q-0: the record at offset 0 cannot be read'));
  });
});

describe('the mark of a queue', () => {
  it('is removed by disown while the queue is untouched', async () => {
    const queue = await start();
    await queue.add([{ value: 'a' }]);
    const jobs = await queue.jobs();
    const disowned = jobs.disown();
    const claim = jobs.run((machine, now) => machine.claim(queue.demand(), now));
    await expect(claim).rejects.toThrow('INVALID_TOPIC_EXCEPTION');
    expect(await disowned).toBe(true);
    await expect(queue.jobs()).rejects.toThrow('q is not a queue');
    await expect(queue.configure('trunkline.job.store', 'true')).rejects.toThrow('only when a topic is created');
  });

  it('stays once a job has been leased', async () => {
    const queue = await start();
    await queue.add([{ value: 'a' }]);
    await queue.drain();
    expect(await (await queue.jobs()).disown()).toBe(false);
    await expect(queue.configure('trunkline.job.store', null)).rejects.toThrow('cannot be deleted');
  });

  it('keeps members out of the group of its workers', async () => {
    await start();
    const member = { groupId: 'q.workers', memberId: 'm', memberEpoch: 0, subscribedTopicNames: ['q'] };
    const subscription = Uint8Array.of(0, 0, 0, 0, 0, 1, 0, 1, 0x71, 0, 0, 0, 0); // Version 0, with the topic q.
    const protocols = [{ name: 'range', metadata: subscription }];
    const classic = { sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 10_000, protocolType: 'consumer', protocols };
    const responses = [
      await node.send(JoinGroup, 5, { ...member, ...classic, memberId: '' }),
      await node.send(ConsumerGroupHeartbeat, 1, { ...member, rebalanceTimeoutMs: 10_000, topicPartitions: [] }),
      await node.send(ShareGroupHeartbeat, 1, member),
    ];
    expect(responses.map(({ errorCode }) => errorName(errorCode))).toEqual(
      Array(3).fill('INCONSISTENT_GROUP_PROTOCOL'),
    );
    expect(responses[2]).toMatchObject({ errorMessage: expect.stringContaining('belongs to the job store') });
    const key = { groupId: 'q.workers', topicId: node.broker.components.replicas.topicId('q')!, partition: 0 };
    const { shares } = node.broker.components;
    expect(() => shares.partitions.open(key)).toThrow('belongs to the job store');
  });
});
