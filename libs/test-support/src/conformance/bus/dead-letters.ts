import { describe, expect, it } from '@jest/globals';
import { type Bus, type DeadLetter, Reject, json, queue, topic } from '@trunkline/bus';
import { nodeClock } from '@trunkline/platform';
import { type Kit, WAIT_MS, rejection } from '../kit.js';
import { until } from '../../until.js';

async function all<T>(source: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const each of source) found.push(each);
  return found;
}

const codeOf = ({ error }: DeadLetter): string => error.code;

export function describeBusDeadLetters(kit: Kit): void {
  /** A queue whose worker rejects odd numbers until it is fixed. */
  async function brokenQueue(): Promise<{ bus: Bus; group: string; done: number[]; fix: () => void; jobs: string }> {
    const jobs = queue(kit.name('jobs'), json<number>(), { partitions: 2 });
    const done: number[] = [];
    let isBroken = true;
    const bus = kit.bus('shop');
    const handler = bus.work(jobs, (job) => {
      if (isBroken && job % 2 === 1) throw new Reject('odd');
      done.push(job);
    });
    await bus.start();
    await Promise.all([0, 1, 2, 3, 4, 5].map((job) => bus.enqueue(jobs, job, { key: String(job) })));
    await until('three jobs are dead-lettered', () => handler.health().deadLettered === 3, WAIT_MS);
    return { bus, group: `${jobs.name}.workers`, done, fix: () => (isBroken = false), jobs: jobs.name };
  }

  describe('dead letters', () => {
    it('record their origin and error', async () => {
      const { bus, group, jobs } = await brokenQueue();
      const letters = await all(bus.deadLetters(group).list());
      expect(letters.map(codeOf)).toEqual(['REJECTED', 'REJECTED', 'REJECTED']);
      expect(letters.every(({ origin, error }) => origin.channel === jobs && error.text === 'odd')).toBe(true);
      expect(letters.map(({ value }) => new TextDecoder().decode(value!)).toSorted()).toEqual(['1', '3', '5']);
    });

    it('free their space a week after they were resolved, as far as no open one precedes them', async () => {
      const { bus, group, jobs, fix } = await brokenQueue();
      const [box, engine] = [bus.deadLetters(group), await kit.engine()];
      const [first, second, third] = (await all(box.list())).map(({ offset }) => offset);
      const startOf = async () => (await engine.capabilities.admin.offsetRanges(box.channel))[0]!.start;
      const workAfter = async (days: number) => {
        const later = kit.bus('shop', { clock: { ...nodeClock, nowMs: () => Date.now() + days * 86_400_000 } });
        const worker = later.work(queue(jobs, json<number>(), { partitions: 2 }), () => {});
        await later.start();
        return worker;
      };
      fix();
      await box.retry(first!);
      await box.discard(third!);
      await workAfter(8);
      await until('the first is deleted', async () => (await startOf()) === second, WAIT_MS);
      expect((await all(box.list())).map(({ offset }) => offset)).toEqual([second, third]);
      await box.discard(second!);
      const worker = await workAfter(8);
      await until('all are deleted', async () => (await startOf()) > third!, WAIT_MS);
      expect(worker.health()).not.toHaveProperty('expiredDeadLetters');
    });

    it('are redriven once: a dry run sends nothing, and a second redrive finds nothing', async () => {
      const { bus, group, done, fix } = await brokenQueue();
      fix();
      const box = bus.deadLetters(group);
      expect(await box.redrive({ dryRun: true })).toEqual({ matched: 3, redriven: 0, quarantined: 0, isDryRun: true });
      expect(await box.redrive({ limit: 1 })).toMatchObject({ matched: 1, redriven: 1 });
      expect(await box.redrive({ perSecond: 1_000 })).toMatchObject({ matched: 2, redriven: 2 });
      expect(await box.redrive()).toMatchObject({ matched: 0, redriven: 0 });
      await until('all are done', () => done.length === 6, WAIT_MS);
      expect(new Set(done)).toEqual(new Set([0, 1, 2, 3, 4, 5]));
      expect((await all(box.list())).every(({ isRedriven }) => isRedriven)).toBe(true);
    });

    it('that keep failing are quarantined', async () => {
      const { bus, group } = await brokenQueue();
      const box = bus.deadLetters(group);
      const where = ({ value }: DeadLetter): boolean => new TextDecoder().decode(value!) === '3';
      for (let times = 1; times <= 2; times++) {
        expect(await box.redrive({ where, maxRedrives: 2 })).toMatchObject({ redriven: 1 });
        await until('it is dead-lettered again', async () => (await all(box.list())).length === 3 + times, WAIT_MS);
      }
      expect(await box.redrive({ where, maxRedrives: 2 })).toMatchObject({ matched: 1, redriven: 0, quarantined: 1 });
    });

    it('are redriven only to the group that failed', async () => {
      const placed = topic(kit.name('placed'), json<string>(), { partitions: 1 });
      const seen: string[] = [];
      let isBroken = true;
      const bus = kit.bus('shop');
      bus.subscribe(placed, (order) => void seen.push(`mail ${order}`), { group: 'mail' });
      const handler = bus.subscribe(placed, (order) => {
        if (isBroken) throw new Reject('no');
        seen.push(`bill ${order}`);
      });
      await bus.start();
      await bus.publish(placed, 'a', { key: 'a' });
      await until('it is dead-lettered', () => handler.health().deadLettered === 1 && seen.length === 1, WAIT_MS);
      isBroken = false;
      await bus.deadLetters(`${placed.name}.shop`).redrive();
      await bus.publish(placed, 'b', { key: 'a' });
      await until('all have arrived', () => seen.length === 4, WAIT_MS);
      expect(seen.toSorted()).toEqual(['bill a', 'bill b', 'mail a', 'mail b']);
    });
  });

  describe('history', () => {
    it('of a topic is decoded, starts at a time or an offset, and ends', async () => {
      const placed = topic(kit.name('placed'), json<number>(), { partitions: 1 });
      const bus = kit.bus('shop');
      await bus.start();
      for (const order of [1, 2, 3]) await bus.publish(placed, order);
      const past = await all(bus.history(placed));
      expect(past.map(({ payload }) => payload)).toEqual([1, 2, 3]);
      const since = { offset: past[1]!.message.offset };
      expect((await all(bus.history(placed, { since }))).map(({ payload }) => payload)).toEqual([2, 3]);
      expect(await all(bus.history(placed, { until: new Date(0) }))).toEqual([]);
      for await (const { payload } of bus.history(placed)) if (payload === 2) break;
    });

    it('fails at a message that the contract cannot decode', async () => {
      const name = kit.name('placed');
      const bus = kit.bus('shop');
      const other = kit.bus('other');
      await Promise.all([bus.start(), other.start()]);
      await bus.publish(topic(name, json<number>(), { partitions: 1 }), 1);
      const reading = all(other.history(topic(name, { ...json<string>(), decode: () => fail() }, { partitions: 1 })));
      expect(await rejection(reading)).toMatchObject({ code: 'DECODE_FAILED' });
    });
  });
}

function fail(): never {
  throw new Error('cannot decode');
}
