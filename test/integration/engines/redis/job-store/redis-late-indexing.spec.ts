import { expect, it } from '@jest/globals';
import type { ClaimedJob } from '@trunkline/bus/engine';
import { JobMachine, jobOptionsOf } from '@trunkline/job-store';
import { SeededRandom } from '@trunkline/platform';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { clearCache, collect } from '../../redis-fixture.js';
import {
  CHANNEL,
  NOW,
  claim,
  complete,
  drain,
  fixture,
  job,
  keyOf,
  openQueue,
  valuesOf,
} from './redis-job-store-fixture.js';

const START_MS = 1_800_000_000_000;

/** A queue whose only worker has just claimed a job. */
async function busyQueue() {
  const server = await fixture.server();
  const time = { ms: START_MS };
  const opened = await openQueue(server, { jobTimeMs: () => time.ms });
  const worker = await opened.join();
  await opened.engine.publish([job('first')]);
  const running = await claim(worker);
  const isIndexed = (id: string) => Number(server.cli('HEXISTS', keyOf('jobs:records'), `i${id}`)) === 1;
  const send = (id: string, headers = {}, key?: string) => opened.engine.publish([job(id, { id, ...headers }, key)]);
  return { ...opened, server, time, worker, running, isIndexed, send };
}

describeUnless(whyLeftOut('redis-server'), 'single plain jobs for busy workers on Redis', () => {
  it('are indexed by the next request, or by a later append once 16 wait', async () => {
    const { queue, worker, isIndexed, send } = await busyQueue();
    await send('a');
    expect(isIndexed('a')).toBe(false);
    expect((await queue.lookup('a'))?.state).toBe('waiting');

    const ids = Array.from({ length: 17 }, (_, index) => `job-${index}`);
    for (const id of ids.slice(0, 16)) await send(id);
    expect(isIndexed('job-0')).toBe(false);
    await send('job-16');
    expect(isIndexed('job-0')).toBe(true);
    expect(await drain(worker)).toEqual(['a', ...ids]);
  });

  it('are indexed immediately with a key or an option, beside a delayed job, or without a recent claim', async () => {
    const { time, worker, isIndexed, send } = await busyQueue();
    const indexed: Record<string, boolean> = {};
    const check = async (id: string, headers = {}, key?: string) => {
      await send(id, headers, key);
      indexed[id] = isIndexed(id);
    };
    await check('keyed', {}, 'ada');
    await check('urgent', { priority: 1 });
    time.ms += 1_000;
    await check('unclaimed');
    await claim(worker, 1);
    await send('delayed', { dueAt: time.ms + 500 });
    await check('besideDelayed');
    expect(indexed).toEqual({ keyed: true, urgent: true, unclaimed: true, besideDelayed: true });
  });

  it('wake a waiting worker that Redis does not list as idle, as those of 0.2.0 are not', async () => {
    const { server, worker, running, send } = await busyQueue();
    await complete(worker, running);
    // Shorter than the periodic check, which would find the job too.
    const waiting = claim(worker, 10, AbortSignal.timeout(3_000));
    await until('the worker is idle', () => Number(server.cli('DEL', keyOf('jobs:idle'))) === 1);
    await send('a');
    expect(valuesOf(await waiting)).toEqual(['a']);
  });

  it('reach another group of the channel without waiting for its poll', async () => {
    const { engine, send } = await busyQueue();
    const { values } = await collect(engine, CHANNEL, { kind: 'group', group: 'audit' });
    await until('the group reads', () => send('probe', { priority: 1 }).then(() => values.length > 0));
    for (const id of ['a', 'b', 'c', 'd']) {
      await send(id);
      await until(`${id} is delivered`, () => values.includes(id), 1_000);
    }
    expect(values.filter((value) => value !== 'probe')).toEqual(['a', 'b', 'c', 'd']);
  });

  it('survive a cleared cache', async () => {
    const { server, worker, send } = await busyQueue();
    await send('a');
    await send('b');
    clearCache(server);
    await send('c');
    expect(await drain(worker)).toEqual(['a', 'b', 'c']);
  });

  it.each([1, 2, 3])('are claimed in the order of JobMachine, seed %i', async (seed) => {
    const random = new SeededRandom(seed);
    const { engine, time, worker, running, isIndexed } = await busyQueue();
    const machine = new JobMachine({});
    const now = () => ({ wallMs: time.ms, monotonicMs: time.ms });
    const add = ({ headers }: ReturnType<typeof job>) =>
      machine.add(
        { ...jobOptionsOf(headers), offset: machine.nextOffset, bytes: 0, timestampMs: time.ms, key: null },
        now(),
      );
    const demandOf = (count: number) => ({ count, bytes: 1e6, perKeyMax: 1 });
    let claims = 0;
    const claimInModel = (count: number) =>
      machine.claim({ ...demandOf(count), worker: 'w', number: ++claims, leaseMs: worker.leaseMs }, now());
    add(job(''));
    claimInModel(1);
    const leased: ClaimedJob[] = [...running];
    let lateJobs = 0;
    for (let step = 0; step < 600; step++) {
      time.ms += random.below(20);
      const choice = random.below(10);
      if (choice < 6) {
        const id = random.chance(20) ? `job-${step - random.below(10)}` : `job-${step}`;
        const message = job('', { id, ...(random.chance(2) && { dueAt: time.ms + random.below(60) }) });
        await engine.publish([message]);
        machine.advance(now());
        add(message);
        if (!isIndexed(id)) lateJobs += 1;
      } else if (choice < 8) {
        const count = 1 + random.below(4);
        const { jobs } = await worker.claim(demandOf(count), NOW);
        expect(jobs.map(({ record }) => record.offset)).toEqual(claimInModel(count).map(({ offset }) => offset));
        leased.push(...jobs);
      } else {
        for (const { token } of leased.splice(0, 3)) {
          const retry = { kind: 'retry', delayMs: random.below(30), attempt: 2 } as const;
          const settlement = random.chance(5) ? retry : ({ kind: 'complete' } as const);
          await worker.settle([{ ...settlement, partition: 0, token }]);
          machine.settle({ ...settlement, token }, now());
          machine.advance(now());
        }
      }
    }
    expect(lateJobs).toBeGreaterThan(100);
  });
});
