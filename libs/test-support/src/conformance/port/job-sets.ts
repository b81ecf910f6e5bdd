import { expect, it } from '@jest/globals';
import { INTERNAL_ID_PREFIX } from '@trunkline/bus/engine';
import { until } from '../../until.js';
import type { Kit } from '../kit.js';
import { ERROR, NAMES, NO_JOBS, TestQueue, YEAR_MS } from './test-queue.js';

const set = 'a{b}:c é';
const SEAL = { id: `${INTERNAL_ID_PREFIX}seal ${set}`, set };

export function describeJobSets(kit: Kit): void {
  describeSeals(kit);
  describeMembers(kit);
}

function describeSeals(kit: Kit): void {
  it('runs the seal once every member has finished, including those that were added after it', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join({ keepFinishedMs: YEAR_MS, keepFinishedCount: 0 });
    await queue.admit({ set }, { set, id: 'fails' }, { set, id: 'cancelled' }, SEAL);
    const [first, second] = await worker.claim({ count: 2, takesInternal: true });
    await queue.admit({ set });
    await worker.settle(first!);
    await worker.settle(second!, { kind: 'fail', error: ERROR });
    await queue.port.change('cancelled', 'cancel');
    const last = await worker.claim({ takesInternal: true });
    expect(last.map(({ id }) => id)).toEqual([undefined]);
    expect(await queue.port.change(SEAL.id, 'runNow')).toBe(false);
    expect(await queue.port.sets.get(set)).toMatchObject({ state: 'sealed' });
    const waiting = worker.claimOne({ takesInternal: true });
    await worker.settle(last[0]!);
    expect((await waiting).id).toBe(SEAL.id);
    const counts = { ...NO_JOBS, completed: 2, failed: 1, cancelled: 1 };
    expect(await queue.port.sets.get(set)).toEqual({ name: set, state: 'ended', isCancelled: false, counts });
  });

  it('ends an empty set immediately, and seals a set only once', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    expect(await queue.admit(SEAL, { ...SEAL, ifExists: 'replace' })).toEqual(['added', 'taken']);
    await worker.settle(await worker.claimOne({ takesInternal: true }));
    expect(await queue.admit(SEAL, { set })).toEqual(['taken', 'added']);
    expect(await queue.port.sets.get(set)).toMatchObject({ state: 'ended', counts: { waiting: 1 } });
  });

  it('does not end a set whose last member is replaced by another', async () => {
    const queue = await TestQueue.open(kit);
    await queue.admit({ set, id: 'a' }, SEAL, { set, id: 'a', ifExists: 'replace' });
    expect(await queue.port.sets.get(set)).toMatchObject({ state: 'sealed', counts: { ...NO_JOBS, waiting: 1 } });
  });
}

function describeMembers(kit: Kit): void {
  it('counts a member once when it is retried or enqueued again', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    await queue.admit({ set, id: 'a' }, { set, id: 'b' });
    for (const job of await worker.claim()) await worker.settle(job, { kind: 'fail', error: ERROR });
    await queue.port.change('a', 'retry');
    await queue.admit({ set, id: 'b' });
    expect((await queue.port.sets.get(set))!.counts).toEqual({ ...NO_JOBS, waiting: 2 });
  });

  it('cancels the running, delayed and later members of a set, and runs its seal', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    await queue.admit({ set }, { set }, { set, dueAt: 100 * YEAR_MS }, { set: 'other' }, SEAL);
    const running = await worker.claimOne();
    expect(await queue.port.sets.cancel(set)).toBe(3);
    await until('the lease is revoked', () => worker.revoked.includes(running.token));
    expect(await queue.admit({ set, id: 'late' })).toEqual(['taken']);
    expect(await queue.port.lookup('late')).toMatchObject({ state: 'cancelled', set });
    const counts = { ...NO_JOBS, cancelled: 4 };
    expect(await queue.port.sets.get(set)).toEqual({ name: set, state: 'ended', isCancelled: true, counts });
    expect((await worker.claim({ takesInternal: true })).map(({ id }) => id)).toEqual([SEAL.id, undefined]);
  });

  it('lists sets by the bytes of their names, and the members of one', async () => {
    const queue = await TestQueue.open(kit);
    await queue.admit({}, ...NAMES.slice(1).map((name) => ({ set: name, id: name })));
    expect(await queue.port.sets.get(NAMES[0])).toBeUndefined();
    expect(await queue.port.sets.cancel(NAMES[0])).toBe(0);
    const first = await queue.port.sets.list({ limit: 7 });
    const rest = await queue.port.sets.list({ limit: 7, after: first.items.at(-1)!.name });
    expect([first.hasMore, rest.hasMore]).toEqual([true, false]);
    expect([...first.items, ...rest.items].map(({ name }) => name)).toEqual(NAMES);
    const { jobs } = await queue.port.list({ order: 'newest', set: 'a{b}:c', limit: 10 });
    expect(jobs).toMatchObject([{ id: 'a{b}:c', set: 'a{b}:c' }]);
  });
}
