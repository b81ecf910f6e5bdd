// A backlog that is too large to be worth copying must not keep the bytes of removed jobs on disk.
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import { NodeDisk, nodeClock } from '@trunkline/platform';
import { filesWith, startTestCluster, type TestCluster, until } from '@trunkline/test-support';
import type { SendRequest } from '../../test/requests.js';
import { jobsOf, TestQueue, YEAR_MS } from '../../test/test-queue.js';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const GIB = 2 ** 30;
const RESERVE_BYTES = 64 * 1024 * 1024;
const SECRET = 'the diagnosis of the customer';

let cluster: TestCluster;
let shiftMs: number;
let freeBytes: Map<number, number>;
let totalBytes: Map<number, number>;
const clock = { ...nodeClock, nowMs: () => Date.now() + shiftMs };

beforeEach(() => {
  shiftMs = 0;
  freeBytes = new Map();
  totalBytes = new Map();
});
afterEach(() => cluster.stop());

const state = () => cluster.node(1).broker.components.metadata.image.topics.byName('q')?.partitions[0];
const nodesWithSecret = () =>
  cluster.running.filter(({ dataDir }) => filesWith(dataDir, SECRET).length > 0).map(({ id }) => id);

async function start(nodes: number, configs = {}): Promise<TestQueue> {
  const config = { 'broker.heartbeat.interval.ms': '100' };
  const disk = (id: number) =>
    Object.assign(new NodeDisk(), {
      space: async () => ({ freeBytes: freeBytes.get(id) ?? 1e12, totalBytes: totalBytes.get(id) ?? 1e12 }),
    });
  cluster = await startTestCluster({ nodes, config, clock, disk });
  await queueAt(1).create(configs, nodes === 1 ? [1] : [2, 3, 1]);
  return leaderAfter(-1);
}

function queueAt(id: number): TestQueue {
  const send: SendRequest = (...request) => cluster.send(id, ...request);
  return new TestQueue(() => ({ broker: cluster.node(id).broker, send }));
}

async function leaderAfter(previous: number): Promise<TestQueue> {
  await until('there is a new leader', () => ![undefined, -1, previous].includes(state()?.leader));
  const queue = queueAt(state()!.leader);
  await until('it serves', () => queue.counts().then(Boolean, () => false));
  return queue;
}

/** Completes and removes a job whose payload and result are the secret. */
async function addRemovedJob(queue: TestQueue): Promise<void> {
  await queue.add([{ id: 'removed', value: SECRET, timestampMs: clock.nowMs() }]);
  const [lease] = await queue.claim();
  await queue.settle({ token: lease!.token, kind: 'complete', result: utf8(SECRET) });
  await queue.run((jobs, now) => jobs.change('removed', 'remove', now));
}

/** Adds jobs that are due in a year, and returns their values. */
async function addBacklog(queue: TestQueue, count: number, bytes = 1_000, options = {}): Promise<string[]> {
  const timestampMs = clock.nowMs();
  const jobs = jobsOf(count, (at) => ({ value: `${at}`.padEnd(bytes), timestampMs, dueAtMs: timestampMs + YEAR_MS }));
  const size = Math.ceil(500_000 / bytes);
  for (let at = 0; at < count; at += size) await queue.add(jobs.slice(at, at + size), options);
  return jobs.map(({ value }) => value);
}

async function pass(queue: TestQueue, ms: number): Promise<void> {
  shiftMs += ms;
  await queue.applyRetention(clock.nowMs());
}

async function expectBacklog(queue: TestQueue, values: readonly string[]): Promise<void> {
  shiftMs += 2 * YEAR_MS;
  expect(((await queue.drain()) as string[]).toSorted()).toEqual(values.toSorted());
}

describe('a removed job behind a backlog', () => {
  it('leaves the disk within 15 days, while more jobs arrive', async () => {
    const queue = await start(1);
    await addRemovedJob(queue);
    const backlog: string[] = [];
    for (let hours = 0; hours < 15 * 24 - 3; hours += 3) {
      if (hours === 14 * 24) expect(nodesWithSecret()).toEqual([1]);
      backlog.push(...(await addBacklog(queue, 20)));
      await pass(queue, 3 * HOUR_MS);
    }
    expect(nodesWithSecret()).toEqual([]);
    await cluster.crash(1);
    await cluster.restart(1);
    await expectBacklog(await leaderAfter(-1), backlog);
  });

  it('leaves in one check, although the backlog spans segments and its copies are much larger', async () => {
    const queue = await start(1);
    const backlog: string[] = [];
    for (let days = 0; days < 3; days++) {
      backlog.push(...(await addBacklog(queue, 3_000, 1_000, { compression: 'gzip' })));
      await addRemovedJob(queue);
      shiftMs += DAY_MS;
    }
    await pass(queue, 14 * DAY_MS);
    expect(nodesWithSecret()).toEqual([]);
    await expectBacklog(queue, backlog);
  });

  it('causes one copy of the backlog in two retention periods', async () => {
    const queue = await start(1);
    await addRemovedJob(queue);
    await addBacklog(queue, 100);
    const copiedOnDays = [];
    for (let day = 1; day <= 40; day++) {
      const { startOffset } = queue.partition.log;
      await pass(queue, DAY_MS + 1_000);
      if (queue.partition.log.startOffset > startOffset) copiedOnDays.push(day);
    }
    expect(copiedOnDays).toEqual([14, 28]);
  });

  it('waits a second for each megabyte of the log if the retention is shorter than that', async () => {
    const queue = await start(1, { 'retention.ms': '1000' });
    await addRemovedJob(queue);
    await addBacklog(queue, 40, 500_000);
    await pass(queue, 5_000);
    expect(nodesWithSecret()).toEqual([1]);
    await pass(queue, 20_000);
    expect(nodesWithSecret()).toEqual([]);
  });

  it.each([
    ['leader', 2],
    ['follower', 3],
  ])('stays while the copies do not fit on the %s, and health says so', async (_role, id) => {
    const queue = await start(3);
    await addRemovedJob(queue);
    const backlog = await addBacklog(queue, 3_000);
    const { endOffset } = queue.partition.log;
    freeBytes.set(id, RESERVE_BYTES + 10 * GIB + 2_000_000);
    await pass(queue, 15 * DAY_MS);
    expect({ endOffset: queue.partition.log.endOffset, problems: queue.problems }).toEqual({
      endOffset,
      problems: [expect.stringMatching(/^queue q-0: removed jobs stay on disk.*free 10742 MB/)],
    });
    freeBytes.delete(id);
    await pass(queue, 0);
    expect(queue.problems).toEqual([]);
    await expectBacklog(queue, backlog);
    await until('no replica has the secret', () => nodesWithSecret().length === 0);
  });

  it.each([
    ['leader', 2],
    ['follower', 3],
  ])('leaves only if its copies keep a fifth of the small volume of the %s free', async (_role, id) => {
    const queue = await start(3);
    await addRemovedJob(queue);
    await addBacklog(queue, 3_000);
    totalBytes.set(id, 1e9);
    freeBytes.set(id, RESERVE_BYTES + 202e6);
    await pass(queue, 15 * DAY_MS);
    expect(queue.partition.log.startOffset).toBe(0);
    freeBytes.set(id, RESERVE_BYTES + 204e6);
    await pass(queue, 0);
    await until('no replica has the secret', () => nodesWithSecret().length === 0);
  });

  it('is no longer reported once the retention is raised', async () => {
    const queue = await start(1);
    await addRemovedJob(queue);
    await addBacklog(queue, 100);
    freeBytes.set(1, RESERVE_BYTES);
    await pass(queue, 15 * DAY_MS);
    expect(queue.problems).toHaveLength(1);
    await queue.configure('retention.ms', `${YEAR_MS}`);
    await pass(queue, 0);
    expect(queue.problems).toEqual([]);
  });

  it.each([
    ['during the copy', 1_500],
    ['after the last copy', 3_000],
  ])('leaves every replica, and the backlog is complete, if the leader crashes %s', async (_when, copies) => {
    const queue = await start(3, { 'min.insync.replicas': '2' });
    await addRemovedJob(queue);
    const backlog = await addBacklog(queue, 3_000);
    const { log } = queue.partition;
    const crashOffset = log.endOffset + copies;
    const append = log.appendAsLeader.bind(log);
    const crashed = new Promise<void>((resolve) => {
      log.appendAsLeader = (...batch) => {
        if (log.endOffset === crashOffset) queueMicrotask(() => resolve(cluster.crash(2)));
        return append(...batch);
      };
    });
    void pass(queue, 15 * DAY_MS);
    await crashed;
    const next = await leaderAfter(2);
    await cluster.restart(2);
    await until('the old leader is in sync', () => state()!.isr.length === 3);
    expect(next.partition.log.startOffset).toBe(0);
    await pass(next, 0);
    await expectBacklog(next, backlog);
    await until('no replica has the secret', () => nodesWithSecret().length === 0);
  });
});

describe('an active segment whose records are all deleted', () => {
  it('leaves every replica, and a restarted follower keeps its offsets and recognizes a repeated batch', async () => {
    cluster = await startTestCluster({ nodes: 3, config: { 'log.retention.check.interval.ms': '50' } });
    await queueAt(1).create({ 'trunkline.job.store': 'false' }, [2, 3, 1]);
    await until('the topic has its leader', () => state()?.leader === 2);
    const send = (baseSequence: number, value: string): Promise<number> =>
      queueAt(state()!.leader).add([{ value }], { producerId: 7n, producerEpoch: 0, baseSequence });
    await until('the batch is stored', () =>
      send(0, SECRET).then(
        () => true,
        () => false,
      ),
    );
    await queueAt(2).deleteRecords(1);
    await until('no replica has the secret', () => nodesWithSecret().length === 0);
    await cluster.crash(3);
    await cluster.restart(3);
    await until(
      'the follower is in sync',
      () => cluster.node(3).broker.problems().length === 0 && state()!.isr.length === 3,
    );
    await cluster.crash(2);
    await until('the follower leads', () => state()!.leader === 3);
    await until('it serves', () =>
      send(0, SECRET).then(
        () => true,
        () => false,
      ),
    );
    expect([await send(0, SECRET), await send(1, 'next'), nodesWithSecret()]).toEqual([0, 1, []]);
  });
});
