import { afterEach, expect, it } from '@jest/globals';
import { silentLogger } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import { json, text } from '../../core/contracts/codec.js';
import { queue } from '../../core/contracts/contract.js';
import { allKinds } from '../../core/contracts/job-kinds.js';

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
    await Promise.all(
      [40, NaN, { done: new Set() }, Infinity, undefined, 'x'.repeat(2_000)].map((value) => progress(value as never)),
    );
  });
  await settled(bus.enqueue(Reports, 'a', { id: 'a' }));
  expect(await settled(bus.job(Reports, 'a').status())).toMatchObject({ state: 'completed', attempt: 1, progress: 40 });
  expect(warnings).toEqual([expect.stringContaining('work reports: a progress value is ignored')]);
});

it.each([true, false])('stores a 64-bit id in progress as its digits (jobStore: %s)', async (jobStore) => {
  const { bus, warnings, settled } = await start(jobStore);
  const Imports = queue('imports', json<{ id: bigint }>(), { tracked: true });
  bus.work(Imports, ({ id }, { progress }) => progress({ id }));
  await settled(bus.enqueue(Imports, { id: 710000000000000001n }, { id: 'a' }));
  expect(await settled(bus.job(Imports, 'a').status())).toMatchObject({ progress: { id: '710000000000000001' } });
  expect(warnings).toEqual([]);
});

it('fails a job whose result, output or checkpoint JSON would change, and names the path', async () => {
  const { bus, settled } = await start();
  const Reports = queue('reports', text(), { tracked: true, result: json(), output: json(), retry: { attempts: 1 } });
  const value = { seen: new Set([1]) };
  bus.work(Reports, (way, { emit, saveCheckpoint }) => {
    if (way === 'result') return value;
    return way === 'output' ? emit(value) : saveCheckpoint(value);
  });
  for (const [id, name] of Object.entries({ result: 'payload', output: 'payload', checkpoint: 'checkpoint' })) {
    await settled(bus.enqueue(Reports, id, { id }));
    await expect(settled(bus.job(Reports, id).result())).rejects.toThrow(`${name}.seen is of type Set`);
  }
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
  await expect(run(Index, 'invalid')).rejects.toThrow(
    /ENCODE_FAILED.*has completed, but its result was not stored.*bigint/i,
  );
  expect(await settled(bus.job(Index, 'invalid').status())).toMatchObject({ state: 'completed', attempt: 1 });
  expect(warnings).toEqual([expect.stringContaining('kind "index": a result is dropped')]);
  await expect(run(Count, 'invalid')).rejects.toThrow("the job's result cannot be stored");
});

it("rejects for a kind's result that is too large, also through its queue", async () => {
  const { bus, settled } = await start();
  const Reports = queue('reports', text(), { tracked: true, result: text() });
  const Monthly = Reports.jobKind('monthly', text());
  bus.work(Monthly, () => 'x'.repeat(2_000_000));
  await settled(bus.enqueue(Monthly, 'may', { id: 'may' }));
  for (const job of [bus.job(Monthly, 'may'), bus.job(Reports, 'may')])
    await expect(settled(job.result())).rejects.toThrow(/its result was not stored.*maxMessageBytes/);
});

it.each([true, false])('rejects for a result that its codec stores but cannot read (own codec: %s)', async (isOwn) => {
  const { bus, settled } = await start();
  // Like `dto()`, this codec validates only when it decodes.
  const result = { ...json(), decode: () => Promise.reject(new Error('no title')) };
  const Index = queue('pages', text(), { tracked: true, result }).jobKind('index', text(), isOwn ? { result } : {});
  bus.work(Index, () => ({ affectedRows: 1 }));
  await settled(bus.enqueue(Index, 'home', { id: 'home' }));
  await expect(settled(bus.job(Index, 'home').result())).rejects.toThrow(/DECODE_FAILED.*no title/);
});
