import { afterAll, afterEach, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { KafkaClient, type LeasedRecord, resetLeases, supportsLeases } from '@trunkline/client';
import { ApiError, fromUtf8, utf8 } from '@trunkline/kernel';
import { ApiVersions, LeaseFetch, LeaseReset, errorName, packOffsets, packRanges } from '@trunkline/protocol';
import { SimRandom, type TestCluster, startTestCluster, until } from '@trunkline/testing';
import { nodePorts } from '../../conformance/client/brokers.js';
import { ClientFixture, codeOf } from '../../conformance/client/client-fixture.js';
import { FaultyNetwork } from '../../conformance/client/faulty-network.js';
import { Worker, type WorkerOptions, batchOf, namesOf } from './share-lease-fixture.js';

class Fixture extends ClientFixture {
  constructor(cluster: TestCluster) {
    super({ bootstrap: cluster.bootstrap[0]! }, 'lease');
    const ports = nodePorts({ network: cluster.network.of('admin') });
    Object.assign(this, { client: new KafkaClient({ bootstrap: cluster.bootstrap }, ports) });
  }
}

let cluster: TestCluster;
let fixture: Fixture;
const workers: Worker[] = [];

beforeAll(async () => {
  const config = {
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
    'trunkline.group.state.max.bytes': '3000000',
  };
  cluster = await startTestCluster({ nodes: 1, config });
  fixture = new Fixture(cluster);
});
afterEach(async () => {
  cluster.network.heal();
  await Promise.all(workers.splice(0).map(({ client }) => client.close()));
});
afterAll(async () => {
  await fixture?.close();
  await cluster?.stop();
});

async function queueOf(jobs: string, partitions = 1) {
  const topic = await fixture.topic(partitions);
  if (jobs !== '') await fixture.write(topic, 0, batchOf(jobs.split(' ')));
  return { topic, groupId: fixture.name('group') };
}

async function join(options: WorkerOptions, network = cluster.network.of('worker')): Promise<Worker> {
  const worker = new Worker(cluster.bootstrap, network, options);
  workers.push(worker);
  await worker.consumer.ready();
  return worker;
}

async function lagOf({ topic, groupId }: WorkerOptions): Promise<number | undefined> {
  const offsets = await fixture.client.admin().shareGroups.describeOffsets([{ groupId }]);
  return offsets.value(groupId).value({ topic, partition: 0 })?.lag;
}

describe('the lease extension', () => {
  it('is advertised only to our own client', async () => {
    expect(await supportsLeases(fixture.client.cluster)).toBe(true);
    const { apiKeys } = await cluster.send(1, ApiVersions, 4, {
      clientSoftwareName: 'java',
      clientSoftwareVersion: '1',
    });
    expect(apiKeys.filter(({ apiKey }) => apiKey >= 1_000)).toEqual([]);
  });

  it('hands out a key in order, in runs, and records without a key freely', async () => {
    const queue = await queueOf('a1 a2 a3 b1 -1 -2 -3');
    const [one, other] = [await join(queue), await join(queue)];
    const taken = await one.take(6, 100, 2);
    expect(namesOf(taken)).toEqual(['a1', 'a2', 'b1', '-1', '-2', '-3']);
    one.consumer.accept(taken[0]!);
    await one.consumer.flush();
    await fixture.write(queue.topic, 0, batchOf(['c1']));
    expect(namesOf(await other.take(1, 100))).toEqual(['c1']);
    one.consumer.accept(taken[1]!);
    expect(namesOf(await other.take(1, 100))).toEqual(['a3']);
    expect(await lagOf(queue)).toBe(6);
  });

  it('ignores keys in the order none, until a member asks for key order', async () => {
    const queue = await queueOf('a1 a2 a3');
    const unordered = await join({ ...queue, order: 'none' });
    const taken = await unordered.take(2);
    const ordered = await join(queue);
    await fixture.write(queue.topic, 0, batchOf(['b1']));
    expect(namesOf(await ordered.take(1, 10))).toEqual(['b1']);
    for (const record of taken) unordered.consumer.accept(record);
    expect(namesOf(await ordered.take(1))).toEqual(['a3']);
    expect(unordered.lost).toEqual([]);
  });

  it('finds another key behind a compressed backlog of one key', async () => {
    const queue = await queueOf('');
    const backlog = Array.from({ length: 10_000 }, (_, at) => `a${at}`);
    const batch = batchOf(backlog, 'gzip');
    for (let count = 0; count < 10; count++) await fixture.write(queue.topic, 0, batch.slice());
    await fixture.write(queue.topic, 0, batchOf(['a-last', 'b1'], 'lz4'));
    expect(namesOf(await (await join(queue)).take(2, 10))).toEqual(['a0', 'b1']);
  });

  it('keeps leases, delays and states through a crash and a restart of the broker', async () => {
    const queue = await queueOf('a1 a2 b1 b2 c1 d1');
    const worker = await join({ ...queue, disconnectGraceMs: 0 });
    const [a1, b1, c1, d1] = await worker.take(4);
    worker.consumer.release(b1!, { delayMs: 3_600_000 });
    worker.consumer.release(c1!, { delayMs: 50, state: utf8('attempt 2') });
    worker.consumer.accept(d1!);
    await worker.consumer.flush();
    await cluster.crash(1);
    await cluster.restart(1);
    await worker.consumer.renew();
    await cluster.stopNode(1);
    await cluster.restart(1);
    const other = await join(queue);
    const retried = await other.take(1, 10);
    expect(retried.map(({ value, state, lostCount }) => [fromUtf8(value!), fromUtf8(state!), lostCount])).toEqual([
      ['c1', 'attempt 2', 0],
    ]);
    expect(worker.consumer.accept(a1!)).toBe(true);
    const [a2] = await other.take(1, 10);
    expect(namesOf([a2!])).toEqual(['a2']);
    expect(retried[0]!.fencingToken).toBeGreaterThan(c1!.fencingToken!);
    expect(a2!.fencingToken).toBeGreaterThan(a1!.fencingToken!);
    expect(worker.lost).toEqual([]);
  });

  it('keeps the leases of a worker that reconnects while the share coordinator is unavailable', async () => {
    const queue = await queueOf('-1 -2');
    const worker = await join({ ...queue, disconnectGraceMs: 400 });
    const [running, done] = await worker.take(2);
    const { coordinator } = cluster.node(1).broker.components.shares;
    const outage = jest.spyOn(coordinator, 'submit').mockRejectedValue(new ApiError('COORDINATOR_NOT_AVAILABLE'));
    try {
      worker.consumer.accept(done!);
      await until('a write has failed', () => outage.mock.calls.length > 0);
      worker.client.cluster.closeConnections(`lease-${worker.consumer.memberId}`);
      await until('the grace period is over', () => worker.consumer.status().stalledMs > 500);
    } finally {
      outage.mockRestore();
    }
    await worker.consumer.flush();
    expect([worker.consumer.holds(running!), worker.lost, await lagOf(queue)]).toEqual([true, [], 1]);
  });

  it('skips aborted records and transaction markers', async () => {
    const queue = await queueOf('');
    const producer = fixture.client.producer({ transactionalId: fixture.name('producer') });
    await producer.initTransactions();
    for (const value of ['aborted', 'committed']) {
      producer.beginTransaction();
      await producer.send({ topic: queue.topic, key: 'a', value });
      await (value === 'aborted' ? producer.abortTransaction() : producer.commitTransaction());
    }
    const worker = await join(queue);
    const taken = await worker.take(1, 10, 10);
    expect(namesOf(taken)).toEqual(['committed']);
    worker.consumer.accept(taken[0]!);
    await until('the lag is 0', async () => (await lagOf(queue)) === 0);
  });

  it('counts the leases of a killed worker as lost, but not those that are given back', async () => {
    const queue = await queueOf('-1 -2');
    const killed = await join({ ...queue, leaseMs: 3_600_000, disconnectGraceMs: 20 });
    const closed = await join(queue);
    await killed.take(1);
    await closed.take(1);
    killed.client.cluster.close();
    await closed.consumer.close();
    const taken = await (await join(queue)).take(2);
    expect(taken.map(({ offset, lostCount }) => `${offset}:${lostCount}`).sort()).toEqual(['0:1', '1:0']);
  });

  it('hands out the unordered records of a disconnected worker early, but not its keys', async () => {
    const queue = await queueOf('a1 -1');
    const disconnected = await join({ ...queue, leaseMs: 1_000, disconnectGraceMs: 0 });
    const [keyed] = await disconnected.take(2);
    const arrivals: { name: string; isKeyHeld: boolean }[] = [];
    const onRecords = (records: readonly LeasedRecord[]) =>
      arrivals.push(...namesOf(records).map((name) => ({ name, isKeyHeld: disconnected.consumer.holds(keyed!) })));
    (await join({ ...queue, onRecords })).consumer.setDemand(queue.topic, 2);
    await disconnected.consumer.renew();
    disconnected.client.cluster.close();
    await until('both records move', () => arrivals.length === 2);
    expect(arrivals).toEqual([
      { name: '-1', isKeyHeld: true },
      { name: 'a1', isKeyHeld: false },
    ]);
  });

  it('removes a killed worker from its group after its lease time', async () => {
    const queue = await queueOf('');
    (await join({ ...queue, leaseMs: 600 })).client.cluster.close();
    const memberCount = async () =>
      (await fixture.client.admin().groups.describe([queue.groupId])).value(queue.groupId).members.length;
    expect(await memberCount()).toBe(1);
    await until('the group is empty', async () => (await memberCount()) === 0, 10_000);
  });

  it('takes the lease from a silent worker, and fences its late acknowledgement', async () => {
    const queue = await queueOf('a1 a2');
    const silent = await join({ ...queue, leaseMs: 600 }, cluster.network.of('silent'));
    const [late] = await silent.take(1);
    cluster.network.partition('silent', '1');
    silent.consumer.accept(late!);
    const other = await join(queue);
    const [again] = await other.take(1, 10);
    expect([again!.offset, again!.lostCount]).toEqual([0, 1]);
    cluster.network.heal();
    await silent.consumer.flush();
    expect(await lagOf(queue)).toBe(2);
  });

  it('notifies a worker that cannot renew before anyone else gets its record', async () => {
    const queue = await queueOf('a1');
    const silent = await join({ ...queue, leaseMs: 600 }, cluster.network.of('silent'));
    const [record] = await silent.take(1);
    let wasHeld: boolean | undefined;
    const other = await join({ ...queue, onRecords: () => (wasHeld = silent.consumer.holds(record!)) });
    other.consumer.setDemand(queue.topic, 1);
    cluster.network.partition('silent', '1');
    await until('the record moves', () => wasHeld !== undefined && silent.lost.length > 0);
    expect([wasHeld, silent.consumer.accept(record!)]).toEqual([false, false]);
  });

  it('starts at the latest record, and at the first of an added partition', async () => {
    const queue = await queueOf('a1');
    const worker = await join({ ...queue, from: 'latest' });
    await fixture.write(queue.topic, 0, batchOf(['a2']));
    await fixture.addPartitions(queue.topic, 2);
    await fixture.write(queue.topic, 1, batchOf(['b1']));
    await worker.client.cluster.refresh([queue.topic], true);
    expect(namesOf(await worker.take(2, 10)).sort()).toEqual(['a2', 'b1']);
  });

  it('starts with imported progress, which it rejects while the group has members', async () => {
    const queue = await queueOf('a1 b1 c1 d1 c2 e1');
    const pending = [
      { offset: 1, lostCount: 2, state: utf8('x') },
      { offset: 5, dueMs: Date.now() + 3_600_000 },
    ];
    const reset = (startOffset: number) =>
      resetLeases(fixture.client.cluster, queue.groupId, queue.topic, [
        { partition: 0, startOffset, finished: [[2, 3]], pending },
      ]);
    expect(await codeOf(reset(-5))).toBe('INVALID_REQUEST');
    await reset(1);
    expect(await lagOf(queue)).toBe(3);
    const taken = await (await join({ ...queue, from: 'latest' })).take(2, 10);
    expect([namesOf(taken), taken[0]!.lostCount, fromUtf8(taken[0]!.state!)]).toEqual([['b1', 'c2'], 2, 'x']);
    expect(await codeOf(reset(0))).toBe('NON_EMPTY_GROUP');
  });

  it('keeps a response within maxBytes, but delivers a larger first record', async () => {
    const queue = await queueOf(['a', 'a', 'b'].map((key) => key.padEnd(2_000, '.')).join(' '));
    const sizes: number[] = [];
    const worker = await join({ ...queue, maxBytes: 1_000, onRecords: ({ length }) => sizes.push(length) });
    worker.consumer.setDemand(queue.topic, 10, 10);
    await until('both keys are delivered', () => sizes.length === 2);
    expect(sizes).toEqual([1, 1]);
  });

  it('rejects requests that repeat a partition', async () => {
    const { topic, groupId } = await queueOf('a1');
    const { topicId } = (await fixture.client.cluster.topic(topic))!;
    const none = packOffsets([]);
    const start = { partition: 0, startOffset: 0, finished: none, pending: [] };
    const reset = await cluster.send(1, LeaseReset, 0, { groupId, topic, partitions: [start, start] });
    const partition = {
      partition: 0,
      attachEpoch: 1,
      held: none,
      renew: false,
      accepted: none,
      givenBack: none,
      released: [],
    };
    const entry = { topicId, maxRecords: 1, maxRunLength: 1, watch: false, partitions: [partition] };
    const member = {
      groupId,
      memberId: 'raw',
      keyOrder: true,
      startAtEarliest: true,
      leaseMs: 1_000,
      disconnectGraceMs: 0,
    };
    const fetch = await cluster.send(1, LeaseFetch, 0, {
      ...member,
      maxWaitMs: 0,
      maxBytes: 1,
      leave: false,
      topics: [entry, entry],
    });
    const message = 'a partition is listed more than once';
    expect({ reset: reset.errorMessage, fetch: fetch.errorMessage }).toEqual({ reset: message, fetch: message });
  });

  it('rejects invalid acknowledgements without applying any', async () => {
    const queue = await queueOf('a1');
    await join(queue);
    const { topicId } = (await fixture.client.cluster.topic(queue.topic))!;
    const send = async (part: object, leaseMs = 10_000) => {
      const none = packOffsets([]);
      const partition = {
        partition: 0,
        attachEpoch: 1,
        held: null,
        renew: false,
        accepted: none,
        givenBack: none,
        released: [],
        ...part,
      };
      const member = {
        groupId: queue.groupId,
        memberId: 'raw',
        keyOrder: true,
        startAtEarliest: true,
        leaseMs,
        disconnectGraceMs: 0,
      };
      const topics = [{ topicId, maxRecords: 1, maxRunLength: 1, watch: false, partitions: [partition] }];
      const response = await cluster.send(1, LeaseFetch, 0, {
        ...member,
        maxWaitMs: 0,
        maxBytes: 100,
        leave: false,
        topics,
      });
      return errorName(response.topics[0]?.partitions[0]!.errorCode ?? response.errorCode);
    };
    const accepted = packOffsets([0]);
    expect([
      await send({}, 1),
      await send({ accepted }),
      await send({ held: packOffsets([]) }),
      await send({ accepted: packRanges([0, 2 ** 40]) }),
      await send({ accepted, released: [{ offset: 0, delayMs: 0, state: new Uint8Array(1_025) }] }),
      await send({ accepted, attachEpoch: 0 }),
    ]).toEqual([
      'INVALID_REQUEST',
      'FENCED_MEMBER_EPOCH',
      'NONE',
      'INVALID_REQUEST',
      'INVALID_REQUEST',
      'FENCED_MEMBER_EPOCH',
    ]);
    expect(await lagOf(queue)).toBe(1);
  });

  it('runs each job once and in order while connections break', async () => {
    const queue = await queueOf('', 2);
    const jobs = Array.from({ length: 600 }, (_, at) => `${'abcdef'[at % 6]}${at}`);
    for (const partition of [0, 1])
      await fixture.write(queue.topic, partition, batchOf(jobs.filter((_, at) => at % 2 === partition)));
    const network = new FaultyNetwork(cluster.network.of('worker'), new SimRandom(19));
    const ran: string[] = [];
    for (let count = 0; count < 3; count++) {
      const onRecords = (records: readonly LeasedRecord[]) => {
        ran.push(...namesOf(records));
        for (const record of records) worker.consumer.accept(record);
        worker.consumer.setDemand(queue.topic, 7, 3);
      };
      const worker: Worker = await join({ ...queue, disconnectGraceMs: 30_000, onRecords }, network);
    }
    network.cutPercent = 8;
    for (const { consumer } of workers) consumer.setDemand(queue.topic, 7, 3);
    await until('all jobs ran', () => ran.length >= jobs.length, 30_000);
    network.cutPercent = 0;
    const byKey = (left: string, right: string) => left.charCodeAt(0) - right.charCodeAt(0);
    expect(ran.toSorted(byKey)).toEqual(jobs.toSorted(byKey));
    expect(network.cuts).toBeGreaterThan(0);
  });

  it('reports a full index, and continues when records are deleted', async () => {
    const queue = await queueOf('');
    const batch = batchOf(Array<string>(30_000).fill('a'), 'gzip');
    for (let count = 0; count < 9; count++) await fixture.write(queue.topic, 0, batch.slice());
    const offset = await fixture.write(queue.topic, 0, batchOf(['b1']));
    const worker = await join(queue);
    await worker.take(1);
    const problems = () =>
      cluster
        .node(1)
        .broker.problems()
        .map(({ message }) => message)
        .join();
    await until('health reports it', () => problems().includes('index is full'));
    (await fixture.client.admin().topics.deleteRecords([{ topic: queue.topic, partition: 0, before: offset }])).check();
    expect(namesOf(await worker.take(1))).toEqual(['b1']);
    expect(problems()).toBe('');
  });
});
