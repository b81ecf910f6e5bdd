import { afterEach, describe, expect, it } from '@jest/globals';
import { startTestCluster, type TestCluster, until } from '@trunkline/test-support';
import type { SendRequest } from '../../test/requests.js';
import { TestQueue, YEAR_MS } from '../../test/test-queue.js';

let cluster: TestCluster;
afterEach(() => cluster.stop());

const state = () => cluster.node(1).broker.components.metadata.image.topics.byName('q')?.partitions[0];

/** The queue as one node sees it. Node 1 is the controller. */
function queueAt(id: number): TestQueue {
  const send: SendRequest = (...request) => cluster.send(id, ...request);
  return new TestQueue(() => ({ broker: cluster.node(id).broker, send }));
}

async function start(minInSync = 2): Promise<TestQueue> {
  const config = { 'broker.session.timeout.ms': '1500', 'broker.heartbeat.interval.ms': '100' };
  cluster = await startTestCluster({ nodes: 3, config });
  await queueAt(1).create({ 'min.insync.replicas': `${minInSync}` }, [2, 3, 1]);
  return leaderAfter(-1);
}

async function leaderAfter(previous: number): Promise<TestQueue> {
  await until('there is a new leader', () => ![undefined, -1, previous].includes(state()?.leader));
  const queue = queueAt(state()!.leader);
  await until('it serves', () => queue.counts().then(Boolean, () => false));
  return queue;
}

describe('a queue on three nodes', () => {
  it('loses an uncommitted job together with its lease, and keeps the committed ones', async () => {
    const queue = await start();
    await queue.add(['done', 'running', 'waiting'].map((id) => ({ id, value: id })));
    const [done, running] = await queue.claim({ count: 2 });
    await queue.settle({ token: done!.token, kind: 'complete' });

    const jobs = await queue.jobs();
    for (const other of [1, 3]) cluster.partition(2, other);
    await queue.add([{ id: 'lost', value: 'lost' }], { acks: 1 });
    expect(await jobs.run((machine, now) => machine.claim(queue.demand(), now))).toHaveLength(2);
    const outcome = jobs.committed()!.then(
      () => 'committed',
      ({ code }) => code,
    );
    const next = await leaderAfter(2);
    await until('the old leader confirms no lease', async () => {
      const renew = async () => jobs.run((machine, now) => machine.renew([running!.token], now));
      return renew().then(() => false, Boolean);
    });
    expect(await next.counts()).toEqual({ completed: 1, running: 1, waiting: 1 });
    expect(await next.lookup('lost')).toBeUndefined();
    expect(await next.drain()).toEqual(['waiting']);

    cluster.heal();
    expect(await outcome).toBe('NOT_LEADER_OR_FOLLOWER');
    await until('the old leader is in sync', () => state()!.isr.length === 3);
    const interim = state()!.leader;
    await cluster.crash(interim);
    const last = await leaderAfter(interim);
    expect(state()!.leader).toBe(2);
    expect(await last.settle({ token: running!.token, kind: 'complete' })).toEqual([true]);
    expect(await last.counts()).toEqual({ completed: 3 });
  });

  it('does not age a lease while too few replicas are in sync to renew it', async () => {
    const queue = await start(3);
    await queue.add([{ id: 'long', value: 'long' }]);
    await queue.claim({ leaseMs: 4_000 });
    const expiredMs = performance.now() + 4_000;
    await cluster.crash(3);
    await until('the lease time has passed', () => performance.now() > expiredMs);
    await cluster.restart(3);
    expect(await (await leaderAfter(-1)).counts()).toEqual({ running: 1 });
  });

  it('deletes on a follower only what its leader has deleted', async () => {
    const queue = await start();
    await queue.add([
      { id: 'later', value: 'next year', dueAtMs: Date.now() + YEAR_MS },
      { value: 'x'.repeat(100_000) },
    ]);
    await queue.drain();
    const follower = queueAt(3).partition;
    await queue.add([{ value: 'raises the watermark' }]);
    await until('it has everything', () => follower.highWatermark === queue.partition.log.endOffset);
    await follower.log.applyRetention(Date.now() + YEAR_MS);
    expect(follower.log.startOffset).toBe(0);
    await queue.applyRetention(Date.now() + YEAR_MS);
    await until('the follower frees the space', () => follower.log.sizeBytes < 5_000);
    await cluster.crash(2);
    const next = await leaderAfter(2);
    expect(await next.lookup('later')).toMatchObject({ state: 'delayed', value: 'next year' });
  });

  it('is disowned through the controller', async () => {
    const queue = await start();
    expect(await (await queue.jobs()).disown()).toBe(true);
    await until('no replica is a queue', () => [1, 2, 3].every((id) => queueAt(id).partition.config.isQueue === false));
  });
});
