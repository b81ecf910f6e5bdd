import { afterEach, expect, it } from '@jest/globals';
import { silentLogger } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/testing';
import { json, text } from '../core/contracts/codec.js';
import { queue } from '../core/contracts/contract.js';
import { allKinds } from '../core/contracts/job-kinds.js';

let harness: BusWorld;
afterEach(() => harness.close());

async function start(jobStore = true) {
  const warnings: string[] = [];
  harness = new BusWorld({ jobStore });
  const bus = harness.bus('shop', { logger: { ...silentLogger, warn: (line) => void warnings.push(line) } });
  await bus.start();
  const settled = async <T>(promise: Promise<T>) => (await Promise.all([promise, harness.pass(1_000)]))[0];
  return { bus, warnings, settled };
}

it.each([true, false])('ignores invalid progress with one warning (jobStore: %s)', async (jobStore) => {
  const { bus, warnings, settled } = await start(jobStore);
  const Reports = queue('reports', text(), { tracked: true });
  bus.work(Reports, async (_, { progress }) => {
    await Promise.all([40, NaN, Infinity, undefined, 1n, 'x'.repeat(2_000)].map((value) => progress(value as never)));
  });
  await settled(bus.enqueue(Reports, 'a', { id: 'a' }));
  expect(await settled(bus.job(Reports, 'a').status())).toMatchObject({ state: 'completed', attempt: 1, progress: 40 });
  expect(warnings).toEqual([expect.stringContaining('work reports: a progress value is ignored')]);
});

it("stores a kind's result with its queue's codec, and fails the job only for a codec of its own", async () => {
  const { bus, warnings, settled } = await start();
  const Pages = queue('pages', text(), { tracked: true, result: json() });
  const [Index, Count] = [Pages.jobKind('index', text()), Pages.jobKind('count', text(), { result: json() })];
  bus.work(allKinds(Pages), (page) => (page === 'invalid' ? 1n : page));
  const run = (kind: typeof Index, page: string) =>
    settled(bus.enqueue(kind, page, { id: page }).then(() => bus.job(kind, page).result()));
  expect(await run(Index, 'home')).toBe('home');
  expect(await settled(bus.job(Pages, 'home').result())).toBe('home');
  expect(await run(Index, 'invalid')).toBeUndefined();
  expect(warnings).toEqual([expect.stringContaining('kind "index": a result is dropped')]);
  await expect(run(Count, 'invalid')).rejects.toThrow("the job's result cannot be stored");
});
