import { afterEach, describe, expect, it } from '@jest/globals';
import { INTERNAL_ID_PREFIX } from '@trunkline/job-store';
import { utf8 } from '@trunkline/kernel';
import { startTestBroker, startTestCluster, until } from '@trunkline/test-support';
import type { SendRequest } from '../../test/requests.js';
import { TestQueue, YEAR_MS } from '../../test/test-queue.js';
import type { JobLeader } from './job-leader.js';

/** Past the retention, but not so far that segments are overdue. */
const EXPIRED_MS = 10 * 86_400_000;
const LARGE = 'o'.repeat(1_000);
const SEAL = `${INTERNAL_ID_PREFIX}seal`;
let stop: () => Promise<void>;
afterEach(() => stop());

/** Leaves a running job with a checkpoint and output, a paused tenant, a sealed set and a discarded record. */
async function fill(queue: TestQueue) {
  await queue.run((jobs, now) => {
    jobs.setTenantDefaults({ concurrency: 1 }, now);
    jobs.changeTenant('paused', { isPaused: true, weight: 3 }, now);
  });
  const member = (id: string, tenant: string) => ({ id, value: id, tenant, set: 'batch' });
  await queue.add([member('done', 'a'), member('running', 'b'), member('limited', 'b'), member('held', 'paused')]);
  await queue.add([{ id: SEAL, value: 'seal', set: 'batch' }]);
  const discarded = await queue.add([member('held', 'paused')]);
  const [done, running] = await queue.claim();
  await queue.run((jobs) => {
    jobs.emit(done!.token, 0, [utf8(LARGE)]);
    jobs.emit(running!.token, 0, [utf8('small'), utf8(LARGE)]);
    jobs.checkpoint(running!.token, '{"row":2}');
  });
  await queue.settle({ token: done!.token, kind: 'complete' });
  return { token: running!.token, discarded };
}

/** Checks what `fill` has left, and runs the set to its end. */
async function finish(queue: TestQueue, { token, discarded }: Awaited<ReturnType<typeof fill>>) {
  expect(await queue.run((jobs) => jobs.tenant('paused'))).toMatchObject({
    counts: { waiting: 1 },
    settings: { isPaused: true, weight: 3 },
  });
  expect(await queue.run((jobs) => jobs.set('batch'))).toMatchObject({
    state: 'sealed',
    counts: { completed: 1, running: 1, waiting: 2 },
  });
  expect(await queue.run((jobs) => jobs.admission(discarded))).toBe('taken');
  expect(await queue.claim({ takesInternal: true })).toEqual([]);

  // The worker repeats its last call, whose response it may have lost.
  await queue.run((jobs) => jobs.emit(token, 1, [utf8(LARGE), utf8('third')]));
  await queue.settle({ token, kind: 'release', hasStarted: true });
  const [again] = await queue.claim();
  expect(again).toMatchObject({ value: 'running', checkpoint: '{"row":2}' });
  const emitted = await queue.run((jobs) => [token, again!.token].map((one) => jobs.emit(one, 0, [utf8('again')])));
  expect(emitted).toEqual(['lost', 'stored']);
  await queue.settle({ token: again!.token, kind: 'complete' });
  // The output is read after the job has finished, because the store holds a running job for its reader.
  expect(await queue.output('running')).toEqual(['1 small', `1 ${LARGE}`, '1 third', '2 again']);
  expect(await queue.output('done')).toEqual([`1 ${LARGE}`]);

  await queue.run((jobs, now) => jobs.changeTenant('paused', { isPaused: false }, now));
  expect(new Set(await queue.drain())).toEqual(new Set(['held', 'limited']));
  expect(await queue.claim({ takesInternal: true })).toMatchObject([{ value: 'seal' }]);
  expect(await queue.run((jobs) => jobs.set('batch'))).toMatchObject({ state: 'ended', counts: { completed: 4 } });
}

/** Makes retention worth its copies and its snapshot, and runs it. */
async function copyForward(queue: TestQueue) {
  await queue.add([{ id: 'filler', value: 'x'.repeat(500_000), dueAtMs: Date.now() + YEAR_MS }]);
  await queue.run((jobs, now) => jobs.change('filler', 'cancel', now));
  const { endOffset } = queue.partition.log;
  await queue.applyRetention(Date.now() + EXPIRED_MS);
  expect(queue.partition.log.startOffset).toBe(endOffset);
}

describe('tenants, sets, checkpoints and output', () => {
  async function start() {
    const node = await startTestBroker();
    stop = () => node.stop();
    const queue = new TestQueue(() => node);
    await queue.create();
    return { node, queue, filled: await fill(queue) };
  }

  it('outlast a restart', async () => {
    const { node, queue, filled } = await start();
    await node.restart();
    await finish(queue, filled);
  });

  it('outlast the deletion of their records and of their copies, and a restart from a snapshot', async () => {
    const { node, queue, filled } = await start();
    for (let round = 0; round < 2; round++) {
      await copyForward(queue);
      await node.restart();
    }
    await finish(queue, filled);
  });

  it('are not rewritten at every retention check of an idle queue', async () => {
    const { queue, filled } = await start();
    await queue.run((jobs) => jobs.checkpoint(filled.token, '1'.repeat(60_000)));
    await copyForward(queue);
    const { endOffset } = queue.partition.log;
    await queue.applyRetention(Date.now() + EXPIRED_MS);
    expect(queue.partition.log.endOffset).toBe(endOffset);
  });

  it('keep DeleteRecords from deleting output until its job is cleaned', async () => {
    const { queue, filled } = await start();
    await finish(queue, filled);
    await queue.run((jobs, now) => jobs.change(SEAL, 'cancel', now));
    await expect(queue.deleteRecords(-1)).rejects.toThrow('POLICY_VIOLATION');
    await queue.run((jobs, now) => jobs.clean({ state: 'completed', olderThanMs: 0 }, now));
    const { endOffset } = queue.partition.log;
    await queue.deleteRecords(-1);
    expect(queue.partition.log.startOffset).toBe(endOffset);
  });

  it('outlast the crash of their leader, without what it had not committed', async () => {
    const config = { 'broker.session.timeout.ms': '1500', 'broker.heartbeat.interval.ms': '100' };
    const cluster = await startTestCluster({ nodes: 3, config });
    stop = () => cluster.stop();
    const leader = () => cluster.node(1).broker.components.metadata.image.topics.byName('q')?.partitions[0]?.leader;
    const queueAt = (id: number) => {
      const send: SendRequest = (...request) => cluster.send(id, ...request);
      return new TestQueue(() => ({ broker: cluster.node(id).broker, send }));
    };
    const serves = (id: number) =>
      queueAt(id)
        .counts()
        .then(Boolean, () => false);
    await queueAt(1).create({ 'min.insync.replicas': '2' }, [2, 3, 1]);
    await until('node 2 serves', () => serves(2));
    const filled = await fill(queueAt(2));
    await copyForward(queueAt(2));
    await until('the followers have deleted the originals', () =>
      [1, 3].every((id) => queueAt(id).partition.log.startOffset > 0),
    );

    const jobs = await queueAt(2).jobs();
    for (const other of [1, 3]) cluster.partition(2, other);
    await jobs.run((machine, now) => {
      machine.emit(filled.token, 2, [utf8(`uncommitted ${LARGE}`)]);
      machine.checkpoint(filled.token, '"uncommitted"');
      machine.cancelSet('batch', now);
    });
    await cluster.crash(2);
    await until('another node serves', () => leader() !== 2 && serves(leader()!));
    await finish(queueAt(leader()!), filled);
  });
});

it.each([{ id: 'code' }, { maxWaiting: 1 }])(
  'keeps a job that was admitted only because another had expired: %j',
  async (options) => {
    const node = await startTestBroker();
    stop = () => node.stop();
    const queue = new TestQueue(() => node);
    await queue.create();
    const leader = (await queue.jobs()) as JobLeader;
    const expiresAtMs = Date.now() - 1_000;
    const late = { ...options, timestampMs: expiresAtMs - 1 };
    await queue.add([{ ...late, value: 'old', expiresAtMs }]);
    const offset = await queue.add([{ ...late, value: 'new' }]);
    // A sender requests the admission unless its acknowledgement has it.
    expect(leader.hasAdded(offset, offset) ? 'added' : await queue.run((jobs) => jobs.admission(offset))).toBe('added');
    await node.restart();
    expect(await queue.drain()).toEqual(['old', 'new']);
  },
);

it('confirms the successor of a running or retrying job without the journal', async () => {
  const node = await startTestBroker();
  stop = () => node.stop();
  const queue = new TestQueue(() => node);
  await queue.create();
  const leader = (await queue.jobs()) as JobLeader;
  const isConfirmed = async () => {
    const offset = await queue.add([{ id: 'a', ifExists: 'after', value: 'next' }]);
    await queue.counts();
    return leader.hasAdded(offset, offset);
  };
  await queue.add([{ id: 'a', value: 'first' }]);
  const [first] = await queue.claim();
  const whileRunning = await isConfirmed();
  await queue.settle({ kind: 'retry', token: first!.token, attempt: 2, delayMs: YEAR_MS });
  expect({ whileRunning, whileRetrying: await isConfirmed() }).toEqual({ whileRunning: true, whileRetrying: true });
});
