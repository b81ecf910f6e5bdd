import { setImmediate as nextTick } from 'node:timers/promises';
import { afterEach, expect, it } from '@jest/globals';
import { until } from '@trunkline/test-support';
import { type TestBus, createTestBus } from 'trunkline/testing';
import type { Database, Recipe } from './database.js';
import { Echo, Noted, Take, startShop } from './shop.js';

const WAIT_MS = 30_000;
const KEY = { key: 'all' };
/** More than a pool has connections. */
const IDS = Array.from({ length: 20 }, (_, index) => String(10 + index));

async function rollBack(scope: (run: () => Promise<void>) => Promise<void>, run: () => Promise<unknown>) {
  const failure = new Error('rolled back');
  await expect(scope(() => run().then(() => Promise.reject(failure)))).rejects.toBe(failure);
}

function useShop(recipe: Recipe, database: Database) {
  let stop: (() => Promise<void>) | undefined;
  afterEach(async () => {
    await stop?.();
    stop = undefined;
  });
  return async (testBus?: TestBus) => {
    const shop = await startShop(recipe, database.url(), testBus);
    stop = shop.stop;
    const note = (text: string) => shop.bus.publish(Noted, text, KEY);
    /** The events since the last call. A final event of the same key shows that no other is on its way. */
    const delivered = async () => {
      await until('the outbox is empty', database.isRelayed, WAIT_MS);
      await shop.bus.publish(Noted, 'end', { ...KEY, outbox: false });
      await until('the final event arrives', () => shop.noted.includes('end'), WAIT_MS);
      return shop.noted.splice(0).slice(0, -1);
    };
    const place = async (text: string) => {
      await shop.write(text);
      await note(text);
    };
    return { ...shop, note, place, delivered };
  };
}

export function testSends(recipe: Recipe, database: Database): void {
  const start = useShop(recipe, database);
  testAtomicity(start, database);
  testLateSends(start);
  // nestjs-cls and typeorm-transactional forget a transaction that has failed, so the manual uses the adapters with them.
  if (recipe.usesFunctions !== true) testParallelBranches(start);
  testResults(start, database);
}

function testAtomicity(start: ReturnType<typeof useShop>, database: Database): void {
  it('delivers nothing before the commit or after a rollback', async () => {
    const { transactional, place, delivered, problems } = await start();
    await transactional(async () => {
      await place('first');
      expect(await delivered()).toEqual([]);
    });
    expect(await delivered()).toEqual(['first']);
    for (const id of IDS)
      await Promise.all([transactional(() => place(id)), rollBack(transactional, () => place('undone'))]);
    expect(await delivered()).toEqual(IDS);
    expect((await database.entries()).toSorted()).toEqual([...IDS, 'first']);
    expect(problems).toEqual([]);
  });

  it('follows savepoints and inner @Transactional() methods', async () => {
    const { transactional, savepoint, place, delivered, problems } = await start();
    const placeAll = async () => {
      await transactional(() => place('inner'));
      await rollBack(savepoint, () => place('undone'));
      await savepoint(() => place('released'));
      await place('outer');
    };
    await rollBack(transactional, placeAll);
    await transactional(placeAll);
    expect(await delivered()).toEqual(['inner', 'released', 'outer']);
    expect(await database.entries()).toEqual(['inner', 'released', 'outer']);
    expect(problems).toEqual([]);
  });

  it('applies the writes and sends of inbox.once once, despite failures before and after its commit', async () => {
    const { bus, taken, delivered } = await start();
    await Promise.all(IDS.map((id) => bus.enqueue(Take, id)));
    await until('every job has had its third attempt', () => taken.length === IDS.length, WAIT_MS);
    expect((await database.entries('direct ')).toSorted()).toEqual(IDS);
    expect((await database.entries('inner ')).toSorted()).toEqual(IDS);
    expect((await delivered()).toSorted()).toEqual(IDS);
  });

  it('works with the test bus', async () => {
    const testBus = await createTestBus();
    const { transactional, place, noted } = await start(testBus);
    await rollBack(transactional, () => place('undone'));
    await transactional(() => place('committed'));
    await testBus.idle();
    expect(noted).toEqual(['committed']);
  });
}

function testLateSends(start: ReturnType<typeof useShop>): void {
  it('never delivers an unawaited send after a rollback, and delivers or logs it after a commit', async () => {
    const { transactional, note, delivered, problems } = await start();
    const sends: Promise<unknown>[] = [];
    for (const id of IDS) await rollBack(transactional, async () => sends.push(note(id)));
    await Promise.allSettled(sends);
    expect(await delivered()).toEqual([]);
    problems.length = 0;
    for (const id of IDS) await transactional(async () => sends.push(note(id)));
    await Promise.allSettled(sends);
    expect([...(await delivered()), ...problems.filter((line) => line.includes(Noted.name))]).toHaveLength(IDS.length);
  });

  it('delivers or logs a send from a callback that outlives an inner @Transactional() method', async () => {
    const { transactional, note, delivered, problems } = await start();
    let finish!: () => void;
    const finished = new Promise<void>((resolve) => (finish = resolve));
    const sends = await transactional(() => transactional(async () => [finished.then(() => note('late'))]));
    finish();
    await Promise.allSettled(sends);
    expect([...(await delivered()), ...problems.filter((line) => line.includes(Noted.name))]).toHaveLength(1);
  });
}

function testParallelBranches(start: ReturnType<typeof useShop>): void {
  it('rejects the send of a parallel branch during and after the rollback', async () => {
    const { transactional, note, delivered } = await start();
    const ended = Promise.withResolvers<void>();
    let sends: Promise<PromiseSettledResult<unknown>[]> | undefined;
    await rollBack(transactional, async () => {
      sends = Promise.allSettled([nextTick(), ended.promise].map((wait) => wait.then(() => note('late'))));
    });
    ended.resolve();
    const outcomes = (await sends!).map(({ status }) => status);
    expect({ outcomes, events: await delivered() }).toEqual({ outcomes: ['rejected', 'rejected'], events: [] });
  });
}

function testResults(start: ReturnType<typeof useShop>, database: Database): void {
  it.each(['the outer', 'an inner'])('finds a job and keeps the order of a key, if %s method sent', async (method) => {
    const { bus, transactional, note, delivered, problems } = await start();
    const commit = <T>(run: () => Promise<T>) => transactional(method === 'an inner' ? () => transactional(run) : run);
    for (const text of ['a', 'b', 'c']) {
      await commit(() => bus.enqueue(Echo, text, { id: 'same' }));
      expect(await bus.job(Echo, 'same').result()).toBe(text);
      await commit(() => note(text));
      await note(text.toUpperCase());
    }
    expect((await delivered()).join('')).toBe('aAbBcC');
    expect(problems).toEqual([]);
  });

  it('rejects awaiting a job in its own transaction', async () => {
    const { bus, transactional } = await start();
    const awaiting = transactional(async () => {
      const { id } = await transactional(() => bus.enqueue(Echo, 'a'));
      await bus.job(Echo, id).result();
    });
    await expect(awaiting).rejects.toMatchObject({ code: 'MISUSE' });
  });

  it('fails start-up with the SQL of a missing table', async () => {
    await database.query(`DROP TABLE ${database.outbox}`);
    await expect(start()).rejects.toThrow(`CREATE TABLE IF NOT EXISTS ${database.outbox}`);
  });
}
