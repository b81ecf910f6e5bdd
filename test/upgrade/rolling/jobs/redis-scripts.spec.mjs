import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { JOB_HEADER } from '@trunkline/jobs';
import { describeUnless, startRedis } from '@trunkline/testing';
import { SourceTree, THIRD_RELEASE, whyUnavailable } from '../../release.mjs';
import { whyNoRedis } from '../../requirements.mjs';

const ENGINE = fileURLToPath(new URL('redis-engine.mjs', import.meta.url));

describeUnless(whyUnavailable(THIRD_RELEASE) ?? whyNoRedis, 'leases on Redis, beside the third release', () => {
  const engines = [];
  const cleanups = [];
  let server;
  let timeMs = Date.now();

  beforeAll(async () => {
    server = await startRedis();
    cleanups.push(() => server.close());
    for (const tree of [SourceTree.released(THIRD_RELEASE), SourceTree.current()]) {
      cleanups.push(() => tree.close());
      const { redis } = await import(await tree.bundle(ENGINE));
      const engine = redis({ url: server.url, jobStore: true, jobTimeMs: () => timeMs });
      cleanups.push(() => engine.close());
      await engine.start();
      engines.push(engine);
    }
  });

  afterAll(async () => {
    for (const cleanup of cleanups.toReversed()) await cleanup();
  });

  const join = (queue) => queue.join({ onRevoked: () => {} });

  async function claim(worker, count) {
    const { jobs } = await worker.claim({ count, bytes: 1e6, perKeyMax: 9 }, AbortSignal.abort());
    return jobs.map(({ token }) => ({ partition: 0, token }));
  }

  /** A current worker leases two jobs. */
  async function leaseJobs(channel, key) {
    const open = (engine) => engine.capabilities.jobs.open({ channel, isWork: true });
    const [released, current] = [await open(engines[0]), await open(engines[1])];
    const message = { channel, key, value: Buffer.from('job'), headers: new Map() };
    await engines[0].publish([message, message]);
    const worker = await join(current);
    return { released, current, worker, leases: await claim(worker, 2) };
  }

  async function expireLeases(queue) {
    do timeMs += 70_000;
    while ((await queue.stats()).counts.running > 0);
  }

  it('are not ended by its takeover, which has no grace period', async () => {
    const { released, current, worker } = await leaseJobs('takeover');
    // A disconnected worker has no subscription, but is still a member.
    await worker.close();
    server.cli('zadd', 'tl:{takeover/0}:jobs:workers', String(timeMs), worker.name);
    await join(released);
    // The release acts after 2 s.
    await sleep(3_500);
    expect((await current.stats()).counts.running).toBe(2);
  });

  it('do not strand or reorder the other priorities of their key when it ends them', async () => {
    const key = Buffer.from('ada');
    const { released, leases } = await leaseJobs('priorities', key);
    const headers = new Map([[JOB_HEADER.priority, Buffer.from('1')]]);
    const send = (engine, value) =>
      engine.publish([{ channel: 'priorities', key, value: Buffer.from(value), headers }]);
    await send(engines[1], 'first');
    await send(engines[0], 'second');
    const other = await join(released);
    expect(await claim(other, 9)).toEqual([]);
    await other.settle(leases.map((lease) => ({ kind: 'complete', ...lease })));
    timeMs += 5_000;
    const { jobs } = await other.claim({ count: 9, bytes: 1e6, perKeyMax: 9 }, AbortSignal.timeout(20_000));
    expect(jobs.map(({ record }) => Buffer.from(record.value).toString())).toEqual(['first', 'second']);
  });

  it('do not strand their replacement when it ends them', async () => {
    const { released, worker, leases } = await leaseJobs('replaced');
    await worker.adopt(leases[0], 'a');
    const headers = new Map([
      [JOB_HEADER.id, Buffer.from('a')],
      [JOB_HEADER.ifExists, Buffer.from('replace')],
    ]);
    await engines[1].publish([{ channel: 'replaced', value: Buffer.from('new'), headers }]);
    const other = await join(released);
    expect(await claim(other, 9)).toEqual([]);
    await other.settle([{ kind: 'complete', ...leases[0] }]);
    timeMs += 1_000;
    expect(await claim(worker, 9)).toHaveLength(1);
  });

  it('leave failed jobs that it keeps and retries by their own retention', async () => {
    const { released, current, worker, leases } = await leaseJobs('failed');
    const retention = { keepFinishedMs: 1e9, keepFinishedCount: 0, failed: { keepMs: 1e9, keepCount: 9 } };
    await current.join({ retention, onRevoked: () => {} });
    await worker.adopt(leases[0], 'a');
    await worker.settle([{ kind: 'fail', error: { code: 'REJECTED', text: '' }, ...leases[0] }]);
    await (await join(released)).settle([{ kind: 'complete', ...leases[1] }]);
    expect((await current.stats()).counts.failed).toBe(1);
    expect(await released.change('a', 'retry')).toBe(true);
    expect(await claim(worker, 9)).toHaveLength(1);
  });

  it('are not revived once it has claimed their job or their key', async () => {
    const { released, current, worker, leases } = await leaseJobs('revival', Buffer.from('ada'));
    await expireLeases(current);
    const other = await join(released);
    const [first] = await claim(other, 1);
    expect((await worker.renew(leases)).lost).toEqual(leases);
    await other.settle([{ kind: 'release', hasStarted: true, ...first }]);
    expect((await worker.renew(leases)).lost).toEqual(leases);
    await other.settle([{ kind: 'complete', ...(await claim(other, 1))[0] }]);
    expect((await worker.renew(leases)).lost).toEqual([leases[0]]);
    expect(await claim(other, 9)).toEqual([]);
    await worker.settle(leases.map((lease) => ({ kind: 'complete', ...lease })));
    expect((await released.stats()).counts).toMatchObject({ waiting: 0, running: 0 });
  });
});
