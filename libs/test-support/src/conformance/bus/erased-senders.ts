import { describe, expect, it } from '@jest/globals';
import { type Bus, type BusOptions, type Message, TrunklineError, every, queue, text } from '@trunkline/bus';
import { silentLogger, sleep } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS, atLeast } from '../kit.js';
import { TRACKED, reaches } from './job-repairs.js';
import { TestClaims } from './removed-payloads.js';
import { started } from './tracked-jobs.js';

const HOUR_MS = 3_600_000;
const ADA = { tenant: 'ada' };

export function describeErasedSenders(kit: Kit): void {
  describe('the sends of a run whose job has gone', () => {
    describeErasedRuns(kit);
    describeOtherRuns(kit);
  });
}

/** Starts the job `import` of ada. After `finish`, its handler makes the sends, one after another. */
async function runningImport(kit: Kit, options: Partial<BusOptions> = {}) {
  const [imports, rows] = [queue(kit.name('imports'), text(), TRACKED), queue(kit.name('rows'), text(), TRACKED)];
  const [warnings, signals, gate] = [[] as string[], [] as AbortSignal[], new Gate()];
  const logger = { ...silentLogger, warn: (line: string) => void (line.includes('newFlow') && warnings.push(line)) };
  const [admin, worker] = [await started(kit, 'admin'), kit.bus('worker', { ...options, logger })];
  type Send = (bus: Bus, message: Message) => Promise<unknown>;
  const [sends, outcomes] = [[] as Send[], [] as string[]];
  const codeOf = (reason: unknown): string => TrunklineError.from(reason).code;
  worker.work(imports, async (page, message) => {
    if (page !== 'import') return;
    signals.push(message.signal);
    await gate.passed;
    for (const send of sends) outcomes.push(await send(worker, message).then(() => 'sent', codeOf));
  });
  await worker.start();
  await admin.enqueue(imports, 'import', { ...ADA, id: 'import' });
  await atLeast(1, signals);
  const finish = async (...given: Send[]): Promise<string[]> => {
    await until('the job is aborted', () => signals[0]!.aborted, WAIT_MS);
    sends.push(...given);
    gate.open();
    await atLeast(given.length, outcomes);
    return outcomes;
  };
  const rowIds = async (): Promise<string[]> => (await admin.jobs(rows).list()).jobs.map(({ id }) => id).toSorted();
  return { imports, rows, admin, warnings, finish, rowIds };
}

function describeErasedRuns(kit: Kit): void {
  it('add no job, schedule or final job for an erased tenant, and are logged', async () => {
    const claims = new TestClaims();
    const { imports, rows, admin, warnings, finish, rowIds } = await runningImport(kit, { claims });
    await admin.tenant(imports, 'ada').erase();
    const outcomes = await finish(
      (bus) => bus.enqueue(imports, 'next page', ADA),
      (bus, cause) => bus.enqueue(rows, 'row', { ...ADA, cause }),
      (bus) => bus.enqueue(queue(rows.name, text()), 'plain row', ADA),
      (bus) => bus.schedules(rows).set('sync', { ...ADA, recurrence: every(HOUR_MS), payload: '' }),
      (bus) => bus.jobSet(rows, 'import').seal({ ...ADA, queue: rows, payload: '' }),
    );
    expect({ outcomes, warnings: warnings.length }).toEqual({ outcomes: Array(5).fill('JOB_CANCELLED'), warnings: 5 });
    expect({
      imports: (await admin.jobs(imports).list()).jobs,
      rows: await rowIds(),
      schedules: (await admin.schedules(rows).list()).items,
      payloads: claims.texts,
    }).toEqual({ imports: [], rows: [], schedules: [], payloads: [] });
  });

  it('add the jobs of other tenants, of no tenant and of a new flow', async () => {
    const { imports, rows, admin, warnings, finish, rowIds } = await runningImport(kit);
    await admin.tenant(imports, 'ada').erase();
    await finish(
      (bus) => bus.enqueue(rows, 'row', { id: 'bob', tenant: 'bob' }),
      (bus) => bus.enqueue(rows, 'row', { id: 'none' }),
      (bus) => bus.enqueue(rows, 'row', { ...ADA, id: 'new', newFlow: true }),
    );
    expect({ rows: await rowIds(), warnings }).toEqual({ rows: ['bob', 'new', 'none'], warnings: [] });
  });

  it('are rejected without flow ids if they state their cause', async () => {
    const { imports, rows, admin, finish } = await runningImport(kit, { flowIds: false });
    await admin.tenant(imports, 'ada').erase();
    expect(await finish((bus, cause) => bus.enqueue(rows, 'row', { ...ADA, cause }))).toEqual(['JOB_CANCELLED']);
  });

  it("are rejected if another tenant's job has taken the id in the erasure", async () => {
    const { imports, rows, admin, finish } = await runningImport(kit);
    await admin.enqueue(imports, 'of bob', { tenant: 'bob', id: 'import', ifExists: 'after' });
    await admin.tenant(imports, 'ada').erase();
    expect(await finish((bus) => bus.enqueue(rows, 'row', ADA))).toEqual(['JOB_CANCELLED']);
  });
}

function describeOtherRuns(kit: Kit): void {
  it.each(['cancelled', 'replaced'])('add the clean-up of a job that was only %s, in order', async (how) => {
    const { imports, rows, admin, warnings, finish } = await runningImport(kit);
    if (how === 'cancelled') await admin.job(imports, 'import').cancel();
    else await admin.enqueue(imports, 'replacement', { ...ADA, id: 'import', ifExists: 'replace' });
    const [steps, runs] = [['a', 'b', 'c'], [] as string[]];
    const plain = queue(rows.name, text());
    await finish((bus) => Promise.all(steps.map((step) => bus.enqueue(plain, step, { ...ADA, key: 'clean-up' }))));
    admin.work(rows, (step) => void runs.push(step));
    await atLeast(3, runs);
    expect({ runs, warnings }).toEqual({ runs: steps, warnings: [] });
  });

  it('are rejected once a cancelled job has been erased too', async () => {
    const { imports, rows, admin, finish } = await runningImport(kit);
    await admin.job(imports, 'import').cancel();
    const send = (bus: Bus): Promise<unknown> => bus.enqueue(rows, 'row', ADA);
    const outcomes = await finish(send, () => admin.tenant(imports, 'ada').erase(), send);
    expect(outcomes).toEqual(['sent', 'sent', 'JOB_CANCELLED']);
  });

  it('end every chain of jobs, and let a later job of the tenant start', async () => {
    const pages = queue(kit.name('pages'), text(), { ...TRACKED, concurrency: 12 });
    const [admin, worker, runs] = [await started(kit, 'admin'), await started(kit, 'worker'), [] as string[]];
    worker.work(pages, async (chain) => {
      runs.push(chain);
      await sleep(nodeClock, 1);
      if (chain !== 'later') await worker.enqueue(pages, chain, ADA);
    });
    for (let chain = 0; chain < 12; chain++) await admin.enqueue(pages, `${chain}`, ADA);
    await atLeast(60, runs);
    await admin.tenant(pages, 'ada').erase();
    expect((await admin.tenant(pages, 'ada').status())?.slowedUntilMs).toBeUndefined();
    await reaches(admin.job(pages, (await admin.enqueue(pages, 'later', { ...ADA, id: 'later' })).id), 'completed');
    expect((await admin.jobs(pages).list()).jobs.map(({ id }) => id)).toEqual(['later']);
  });
}
