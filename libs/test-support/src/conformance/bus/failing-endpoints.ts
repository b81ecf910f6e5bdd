import { describe, expect, it } from '@jest/globals';
import { RetryLater, SlowTenant, fixed, json, queue } from '@trunkline/bus';
import { RecordingLogger } from '../../fakes/recording-logger.js';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS, atLeast } from '../kit.js';
import { started } from './tracked-jobs.js';

const HOUR_MS = 3_600_000;
const GAP_MS = 100;

/** Workers that call their customers' servers, some of which are busy or down. */
export function describeFailingEndpoints(kit: Kit): void {
  describe('a failing endpoint', () => {
    it.each([RetryLater, SlowTenant])('uses no attempt with a negative delay of %p', async (Postponement) => {
      const jobs = queue(kit.name('jobs'), json<number>(), { retry: { attempts: 1 } });
      const [bus, seen] = [await started(kit, 'shop'), [] as number[]];
      bus.work(jobs, (job) => {
        if (seen.push(job) < 3) throw new Postponement(-1_000);
      });
      await bus.enqueue(jobs, 1, { tenant: 'a' });
      expect(await atLeast(3, seen)).toEqual([1, 1, 1]);
    });

    describeResume(kit);
    describeOldestWait(kit);
  });
}

function describeResume(kit: Kit): void {
  it.each([{ tracked: true }, {}])('continues after resume() of its tenant, on a queue with %j', async (options) => {
    const jobs = queue(kit.name('jobs'), json<string>(), { ...options, retry: { backoff: fixed(HOUR_MS / 2) } });
    const logger = new RecordingLogger();
    const [bus, operator] = [kit.bus('shop', { logger }), await started(kit, 'operator')];
    const [gate, running, delivered] = [new Gate(), [] as string[], [] as string[]];
    const errors: Record<string, Error> = {
      slowed: new SlowTenant(HOUR_MS),
      briefly: new SlowTenant(HOUR_MS / 4),
      failed: new Error('status 500'),
      postponed: new RetryLater(2 * HOUR_MS),
      other: new SlowTenant(HOUR_MS),
    };
    const retrying = async (name: string) => (await operator.tenant(jobs, name).status())?.counts.retrying;
    bus.work(jobs, async (job, { attempt }) => {
      if (attempt > 1 || errors[job] === undefined) return void delivered.push(job);
      running.push(job);
      await gate.passed;
      if (job === 'failed' || job === 'postponed') await until('a slowdown', async () => (await retrying('a'))! >= 2);
      throw errors[job];
    });
    await bus.start();
    for (const job of Object.keys(errors))
      await bus.enqueue(jobs, job, { tenant: job === 'other' ? 'b' : 'a', key: job });
    await bus.enqueue(jobs, 'next', { tenant: 'a', key: 'slowed' });
    await atLeast(5, running);
    gate.open();
    await until('all are retrying', async () => (await retrying('a')) === 4 && (await retrying('b')) === 1, WAIT_MS);

    await operator.tenant(jobs, 'a').resume();
    expect((await atLeast(3, delivered)).filter((job) => job !== 'briefly')).toEqual(['slowed', 'next']);
    expect({ a: await retrying('a'), b: await retrying('b') }).toEqual({ a: 2, b: 1 });
    expect(logger.lines.find(({ message }) => message.includes('status 500'))?.fields).toMatchObject({ tenant: 'a' });
  });
}

function describeOldestWait(kit: Kit): void {
  it('adds nothing to the oldest wait, which is that of the oldest job that could start', async () => {
    const jobs = queue(kit.name('jobs'), json<number>(), { retry: { backoff: fixed(HOUR_MS) } });
    const bus = await started(kit, 'shop');
    const pass = async (sinceMs = Date.now()) => until('time passes', () => Date.now() > sinceMs + GAP_MS);
    await Promise.all([bus.tenant(jobs, 'paused').pause(), bus.tenant(jobs, 'slowed').slow(HOUR_MS)]);
    for (const tenant of ['down', 'down', 'paused', 'slowed']) await bus.enqueue(jobs, 1, { tenant, key: tenant });
    const worker = bus.work(jobs, () => Promise.reject(new Error('status 503')));
    await until('a backoff', async () => (await bus.tenant(jobs, 'down').status())?.counts.retrying === 1, WAIT_MS);
    await worker.close(WAIT_MS);
    await pass();
    expect(await bus.backlog(jobs)).toEqual({ jobs: 4, oldestWaitingMs: 0 });

    // The tenant with the first name has the next turn, but not the oldest job.
    await bus.enqueue(jobs, 1, { tenant: 'z' });
    await pass();
    await bus.enqueue(jobs, 1, { tenant: 'a' });
    expect((await bus.backlog(jobs)).oldestWaitingMs).toBeGreaterThanOrEqual(GAP_MS);
  });
}
