import { describe, expect, it } from '@jest/globals';
import {
  type Bus,
  type ClaimCheck,
  type PayloadOwner,
  Reject,
  TrunklineError,
  queue,
  text,
  topic,
} from '@trunkline/bus';
import { silentLogger } from '@trunkline/kernel';
import { Gate, type Kit, bytesOf, textOf } from '../kit.js';
import { TRACKED, reaches } from './job-repairs.js';

/** A claim check in memory. By default it takes every payload. */
export class TestClaims implements ClaimCheck {
  /** Runs before each removal, which fails if this throws. */
  beforeRemoval: () => Promise<void> | void = () => {};
  readonly #stored = new Map<string, PayloadOwner & { readonly payload: Uint8Array }>();
  #puts = 0;

  constructor(readonly overBytes = 0) {}

  /** The stored payloads, sorted. */
  get texts(): string[] {
    return Array.from(this.#stored.values(), ({ payload }) => textOf(payload)!).toSorted();
  }

  readonly put: ClaimCheck['put'] = async (payload, owner) => {
    const key = `${this.#puts++}`;
    this.#stored.set(key, { ...owner, payload: payload.slice() });
    return { key, bytes: payload.length, sha256: '0'.repeat(64) };
  };

  readonly get: ClaimCheck['get'] = async ({ key }) => {
    if (!this.#stored.has(key)) throw new TrunklineError('PAYLOAD_REMOVED', `payload ${key} was removed`);
    return this.#stored.get(key)!.payload;
  };

  readonly removeUnused: NonNullable<ClaimCheck['removeUnused']> = async ({ key }, owner) => {
    await this.beforeRemoval();
    return this.#stored.get(key)?.queue === owner.queue && this.#stored.delete(key);
  };

  readonly removeResults: NonNullable<ClaimCheck['removeResults']> = async ({ queue, tenant }) => {
    const own = [...this.#stored].filter(([, { resultOf }]) => resultOf?.queue === queue && resultOf.tenant === tenant);
    for (const [key] of own) this.#stored.delete(key);
    return own.length;
  };

  readonly cleanUpQueue = async (): Promise<number> => 86_400_000;
  readonly expiryOf = (): number => Infinity;
}

/** A worker rejects the payloads that start with `bad` until `fix` is called, and answers those that start with `ask`. */
export async function queueWithClaims(kit: Kit, options: { readonly keepPayloads?: boolean } = {}) {
  const pages = queue(kit.name('pages'), text(), { ...TRACKED, ...options, result: text() });
  const [claims, warnings, runs] = [new TestClaims(), [] as string[], [] as string[]];
  // A broker's crash causes warnings of its own.
  const isRelevant = (line: string): boolean => kit.tested.crashes !== true || line.includes('large payloads');
  const logger = { ...silentLogger, warn: (line: string) => void (isRelevant(line) && warnings.push(line)) };
  const [admin, worker] = [kit.bus('admin', { claims, logger }), kit.bus('worker', { claims })];
  await Promise.all([admin.start(), worker.start()]);
  let isFixed = false;
  const work = (): ReturnType<Bus['work']> =>
    worker.work(pages, (page) => {
      runs.push(page);
      if (page.startsWith('bad') && !isFixed) throw new Reject(`cannot read ${page}`);
      return page.startsWith('ask') ? `answer to ${page}` : (undefined as never);
    });
  /** Enqueues a job whose id is its payload, and waits until it has finished. */
  const run = async (page: string, more: { readonly id?: string; readonly tenant?: string } = {}) => {
    const job = admin.job(pages, (await admin.enqueue(pages, page, { id: page, ...more })).id);
    await reaches(job, page.startsWith('bad') ? 'failed' : 'completed');
    return job;
  };
  const [jobs, box] = [admin.jobs(pages), admin.deadLetters(`${pages.name}.workers`)];
  return { pages, claims, warnings, runs, admin, worker, jobs, box, work, run, fix: () => void (isFixed = true) };
}

export function describeRemovedPayloads(kit: Kit): void {
  describe('the large payloads of a removed job', () => {
    describeRemovals(kit);
    describeSharedPayloads(kit);
    describeOtherReaders(kit);
  });
}

function describeRemovals(kit: Kit): void {
  it.each([false, true])('are deleted by remove and clean, with keepPayloads: %s', async (keepPayloads) => {
    const { claims, warnings, jobs, work, run } = await queueWithClaims(kit, { keepPayloads });
    work();
    const [asked, failed] = [await run('ask 1'), await run('bad 1')];
    for (const page of ['ask 2', 'bad 2']) await run(page);
    expect(await jobs.clean({ state: 'completed', olderThanMs: 60_000 })).toBe(0);
    expect(await Promise.all([asked.remove(), failed.remove()])).toEqual([true, true]);
    expect(claims.texts).toEqual(['answer to ask 2', 'ask 2', 'bad 2']);
    await jobs.clean({ state: 'completed' });
    expect(claims.texts).toEqual(['bad 2']);
    await jobs.clean({ state: 'failed', discardDeadLetters: true });
    expect({ left: claims.texts, warnings }).toEqual({ left: [], warnings: [] });
  });

  it('include the one that a correction has replaced', async () => {
    const { claims, work, run } = await queueWithClaims(kit);
    work();
    const job = await run('bad');
    await job.retry({ payload: 'corrected' });
    await reaches(job, 'completed');
    await job.remove();
    expect(claims.texts).toEqual([]);
  });

  it('stay if their store fails, and the job is still removed', async () => {
    const { claims, warnings, work, run } = await queueWithClaims(kit);
    work();
    const job = await run('page');
    claims.beforeRemoval = () => Promise.reject(new TrunklineError('STORE_UNAVAILABLE', 'access denied'));
    expect({ isRemoved: await job.remove(), status: await job.status() }).toEqual({ isRemoved: true });
    expect({ left: claims.texts, warnings }).toEqual({ left: ['page'], warnings: [expect.stringContaining('large')] });
  });

  it('are skipped by a history with skipUndecodable', async () => {
    const { admin, claims } = await queueWithClaims(kit);
    const scanned = topic(kit.name('scanned'), text(), { partitions: 1 });
    for (const page of ['first', 'second']) await admin.publish(scanned, page);
    await claims.removeUnused({ key: '0', bytes: bytesOf('first').length, sha256: '' }, {});
    const read = await Array.fromAsync(admin.history(scanned, { skipUndecodable: true }), ({ payload }) => payload);
    expect(read).toEqual(['second']);
  });
}

function describeSharedPayloads(kit: Kit): void {
  it('stay for an open dead letter, and for the job that it becomes', async () => {
    const { pages, admin, claims, jobs, box, work, run, fix } = await queueWithClaims(kit);
    const worker = work();
    const job = await run('bad');
    await worker.close(1_000);
    await jobs.clean({ state: 'failed' });
    await box.redrive();
    expect(await job.remove()).toBe(false);
    fix();
    work();
    await reaches(admin.job(pages, 'bad'), 'completed');
    expect(claims.texts).toEqual(['bad']);
    await job.remove();
    expect(claims.texts).toEqual([]);
  });

  it('stay for a dead letter that a retry can restore, also if its id is used again', async () => {
    const { claims, box, work, run, fix } = await queueWithClaims(kit);
    work();
    const job = await run('bad', { id: 'same' });
    await box.discardAll();
    await (await run('other', { id: 'same' })).remove();
    expect(claims.texts).toEqual(['bad']);
    fix();
    expect(await job.retry()).toBe(true);
    await reaches(job, 'completed');
  });

  it('stay for a redriven job that has not run, while an earlier job with its id is removed', async () => {
    // On Apache Kafka, a worker that closes deletes the records of its finished jobs, and with them their tickets.
    const { pages, admin, worker, claims, jobs, box, work, run } = await queueWithClaims(kit, { keepPayloads: true });
    const first = work();
    await run('bad', { id: 'same' });
    await jobs.clean({ state: 'failed' });
    await run('other', { id: 'same' });
    await first.close(1_000);
    const gate = new Gate();
    claims.beforeRemoval = () => box.redrive().then(() => gate.open());
    await Promise.all([jobs.clean({ state: 'completed' }), gate.passed]);
    worker.work(pages, (page) => page);
    expect(await admin.job(pages, 'same').result()).toBe('bad');
  });
}

function describeOtherReaders(kit: Kit): void {
  it.each(['bad', 'expired'])('stay for a failure hook that is stopped, if the job is %s', async (page) => {
    const { pages, admin, claims, work, run } = await queueWithClaims(kit);
    const billing = kit.bus('billing', { claims });
    await billing.start();
    const stopped = billing.onJobFailed(pages, () => {});
    await stopped.ready();
    await stopped.close(1_000);
    work();
    await (await run('good')).remove();
    await admin.enqueue(pages, page, { id: page, ...(page === 'expired' && { expiresAt: new Date(1) }) });
    await reaches(admin.job(pages, page), 'failed');
    await admin.job(pages, page).remove();
    expect(claims.texts).toEqual([page]);
    expect(await new Promise((resolve) => billing.onJobFailed(pages, resolve))).toBe(page);
  });

  it("stay for a subscriber of the queue's topic", async () => {
    const { pages, claims, jobs, work, run } = await queueWithClaims(kit);
    work();
    await run('first');
    const [audit, events] = [kit.bus('audit', { claims }), topic(pages.name, text())];
    await audit.start();
    const stopped = audit.subscribe(events, () => {}, { from: 'earliest' });
    await stopped.ready();
    await stopped.close(1_000);
    await run('second');
    await jobs.clean({ state: 'completed' });
    // A combined engine has the topic on the other server, so its subscriber receives no jobs.
    const isCombined = (await kit.engine()).capabilities.combination !== undefined;
    expect(claims.texts).toEqual(isCombined ? [] : ['first', 'second']);
  });
}
