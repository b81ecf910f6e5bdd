import { describe, expect, it } from '@jest/globals';
import { type JobSet, Reject, json, queue } from '@trunkline/bus';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS, atLeast } from '../kit.js';
import { logBasedBus } from './job-kinds.js';
import { INVALID_NAMES, MISUSE, UNSUPPORTED, UNUSUAL_NAMES, allNames, inByteOrder } from './job-names.js';
import { started } from './tracked-jobs.js';

export function describeJobSets(kit: Kit): void {
  describe('sets', () => {
    describeSeals(kit);
    describeMembers(kit);
    describeInput(kit);
  });
}

function contracts(kit: Kit) {
  return {
    jobs: queue(kit.name('jobs'), json<number>(), { tracked: true }),
    done: queue(kit.name('done'), json<string>()),
  };
}

async function ended(set: JobSet): Promise<void> {
  await until('the set has ended', async () => (await set.status())?.state === 'ended', WAIT_MS);
}

function describeSeals(kit: Kit): void {
  it('sends one final job after all members, also those that members add, whichever process seals it', async () => {
    const { jobs, done } = contracts(kit);
    const [sender, other, worker] = await Promise.all([started(kit, 'a'), started(kit, 'b'), started(kit, 'c')]);
    const set = sender.jobSet(jobs, 'issue');
    const finals: unknown[] = [];
    other.work(done, async (text, { key }) => void finals.push([text, key, await set.counts()]));
    await Promise.all([1, 2, 3].map((job) => sender.enqueue(jobs, job, { set: 'issue' })));
    await sender.enqueue(jobs, 9, { set: 'another', delayMs: 600_000 });
    const seals = [sender, other].map((bus) =>
      bus.jobSet(jobs, 'issue').seal({ queue: done, payload: 'end', key: 'k' }),
    );
    expect((await Promise.all(seals)).map(String).toSorted()).toEqual(['false', 'true']);
    expect(await set.status()).toMatchObject({ state: 'sealed', isCancelled: false, counts: { waiting: 3 } });
    expect((await sender.jobs(jobs).list({ set: 'issue' })).jobs.map((job) => job.set)).toEqual(Array(3).fill('issue'));
    const handler = worker.work(jobs, async (job, message) => {
      if (job === 1) await worker.enqueue(jobs, 4, { set: message.set!, delayMs: 50 });
      if (job === 2) throw new Reject('invalid');
    });
    await atLeast(1, finals);
    expect(await set.seal({ queue: done, payload: 'again' })).toBe(false);
    expect(finals).toEqual([
      ['end', 'k', expect.objectContaining({ completed: 3, failed: 1, delayed: 0, running: 0 })],
    ]);
    expect(handler.health()).toMatchObject({ state: 'running', handled: 3, deadLettered: 1 });
    const history: number[] = [];
    for await (const { payload } of sender.history(jobs)) history.push(payload);
    expect(history.filter((job) => typeof job !== 'number')).toEqual([]);
  });

  it('does not overtake members that were not awaited, and can end in a kind of its own queue', async () => {
    const { jobs } = contracts(kit);
    const summary = jobs.jobKind('summary', json<string>(), { result: json<number>() });
    const slow = kit.bus('shop', {
      sendInterceptors: [
        (next) => async (exchange) => (exchange.payload === 1 && (await gate.passed), await next(exchange)),
      ],
    });
    const gate = new Gate();
    slow.work(jobs, () => {});
    slow.work(summary, async () => (await slow.jobSet(jobs, 's').counts()).completed);
    await slow.start();
    const member = slow.enqueue(jobs, 1, { set: 's' });
    const sealing = slow.jobSet(jobs, 's').seal({ queue: summary, payload: 'end', id: 'final' });
    await slow.job(jobs, (await slow.enqueue(jobs, 2)).id).result();
    expect(await slow.jobSet(jobs, 's').status()).toBeUndefined();
    gate.open();
    await Promise.all([member, sealing]);
    expect(await until('the final job has run', () => slow.job(summary, 'final').result())).toBe(1);
  });

  it('sends the final job to a queue with a short retention', async () => {
    const done = queue(kit.name('done'), json<string>(), { retentionMs: 60_000 });
    const [{ jobs }, bus, finals] = [contracts(kit), await started(kit, 'shop'), [] as string[]];
    bus.work(jobs, () => {});
    bus.work(done, (text) => void finals.push(text));
    await bus.jobSet(jobs, 'issue').seal({ queue: done, payload: 'end' });
    await atLeast(1, finals);
    expect(finals).toEqual(['end']);
  });

  it('keeps a final job that cannot be sent, and reports it in health', async () => {
    const { jobs, done } = contracts(kit);
    const [sender, finals] = [await started(kit, 'a'), [] as string[]];
    sender.work(done, (text) => void finals.push(text));
    await sender.jobSet(jobs, 'empty').seal({ queue: done, payload: 'x'.repeat(5_000) });
    const limited = kit.bus('b', { limits: { maxMessageBytes: 2_000 } });
    const handler = limited.work(jobs, () => {});
    await limited.start();
    await until('the worker has failed', () => handler.health().state === 'failed', WAIT_MS);
    expect(handler.health().reason).toContain('the final job of set "empty" cannot be enqueued');
    await limited.close();
    sender.work(jobs, () => {});
    expect(await atLeast(1, finals)).toEqual(['x'.repeat(5_000)]);
  });
}

function describeMembers(kit: Kit): void {
  it('cancels running, waiting and later members, and still sends the final job', async () => {
    const { jobs, done } = contracts(kit);
    const bus = await started(kit, 'shop');
    const [set, seen, finals] = [bus.jobSet(jobs, 's'), [] as number[], [] as string[]];
    bus.work(done, (text) => void finals.push(text));
    bus.work(
      jobs,
      (job, { signal }) => new Promise<void>((end) => (seen.push(job), signal.addEventListener('abort', () => end()))),
    );
    for (const job of [1, 2]) await bus.enqueue(jobs, job, { set: 's', key: 'k' });
    await atLeast(1, seen);
    await set.seal({ queue: done, payload: 'end' });
    expect(await set.cancel()).toBe(2);
    await bus.enqueue(jobs, 3, { set: 's' });
    expect(await atLeast(1, finals)).toEqual(['end']);
    expect(await set.status()).toMatchObject({ state: 'ended', isCancelled: true, counts: { cancelled: 3 } });
    expect(seen).toEqual([1]);
  });

  it('leaves the failed members of a cancelled set out of a redrive, but retries one on request', async () => {
    const { jobs } = contracts(kit);
    const [bus, seen] = [await started(kit, 'shop'), [] as number[]];
    await bus.enqueue(jobs, 1, { set: 'cancelled', id: 'member', key: 'k' });
    await bus.enqueue(jobs, 2, { id: 'adopted', key: 'k' });
    await bus.enqueue(jobs, 2, { set: 'cancelled', id: 'adopted', key: 'k' });
    await bus.enqueue(jobs, 3, { set: 'open', key: 'k' });
    bus.work(jobs, (job) => {
      if (seen.push(job) <= 3) throw new Reject('not yet');
    });
    await until('all jobs have failed', async () => (await bus.jobs(jobs).counts()).failed === 3, WAIT_MS);
    await bus.jobSet(jobs, 'cancelled').cancel();
    const reasons: unknown[] = [];
    const deadLetters = bus.deadLetters(`${jobs.name}.workers`);
    const report = await deadLetters.redrive({ force: true, onResult: ({ reason }) => void reasons.push(reason) });
    expect(report).toMatchObject({ redriven: 1, blocked: 2 });
    expect(reasons).toEqual([...Array(2).fill('its set "cancelled" was cancelled'), undefined]);
    await atLeast(4, seen);
    expect(await bus.job(jobs, 'member').retry()).toBe(true);
    expect((await atLeast(5, seen)).slice(3)).toEqual([3, 1]);
  });

  it('keeps the set and the tenant of a prepared job and of a redriven one', async () => {
    const { jobs, done } = contracts(kit);
    const [bus, relay] = await Promise.all([started(kit, 'shop'), started(kit, 'relay')]);
    const seen: unknown[] = [];
    const prepared = await bus.prepared.create(jobs, 1, { set: 's', tenant: 't', key: 'k' });
    expect(await relay.prepared.send([prepared])).toEqual([undefined]);
    await bus.jobSet(jobs, 's').seal({ queue: done, payload: 'end' });
    bus.work(jobs, (_, { set, tenant, partition }) => {
      if (seen.push([set, tenant, partition]) === 1) throw new Reject('not yet');
    });
    await ended(bus.jobSet(jobs, 's'));
    await bus.deadLetters(`${jobs.name}.workers`).redrive();
    expect(await atLeast(2, seen)).toEqual([0, 1].map(() => ['s', 't', 0]));
  });
}

function describeInput(kit: Kit): void {
  it('keeps unusual names apart, and rejects invalid ones', async () => {
    const { jobs, done } = contracts(kit);
    const [bus, finals] = [await started(kit, 'shop'), [] as string[]];
    await Promise.all(UNUSUAL_NAMES.map((set) => bus.enqueue(jobs, 1, { set })));
    await Promise.all(UNUSUAL_NAMES.map((name) => bus.jobSet(jobs, name).seal({ queue: done, payload: name })));
    expect(
      await allNames(
        (page) => bus.jobs(jobs).sets(page),
        ({ name }) => name,
      ),
    ).toEqual(inByteOrder(UNUSUAL_NAMES));
    bus.work(jobs, () => {});
    bus.work(done, (name) => void finals.push(name));
    expect(inByteOrder(await atLeast(UNUSUAL_NAMES.length, finals))).toEqual(inByteOrder(UNUSUAL_NAMES));
    for (const set of INVALID_NAMES) {
      await expect(bus.enqueue(jobs, 1, { set })).rejects.toMatchObject(MISUSE);
      expect(() => bus.jobSet(jobs, set)).toThrow('a set must be');
    }
    await expect(bus.enqueue(done, '', { set: 's' } as object)).rejects.toThrow('tracked: true');
    await expect(bus.enqueue(jobs, 1, { id: '\u{10FFFF}seal:a' })).rejects.toThrow('reserved');
    await expect(bus.jobSet(jobs, 's').seal({ payload: 1 } as never)).rejects.toMatchObject(MISUSE);
  });

  it('is unsupported on the log-based store', async () => {
    const { jobs, done } = contracts(kit);
    const bus = await logBasedBus(kit);
    await expect(bus.enqueue(jobs, 1, { set: 's' })).rejects.toMatchObject(UNSUPPORTED);
    await expect(bus.jobSet(jobs, 's').seal({ queue: done, payload: '' })).rejects.toMatchObject(UNSUPPORTED);
    await expect(bus.jobs(jobs).sets()).rejects.toMatchObject(UNSUPPORTED);
    await expect(bus.jobs(jobs).list({ set: 's' })).rejects.toMatchObject(UNSUPPORTED);
  });
}
