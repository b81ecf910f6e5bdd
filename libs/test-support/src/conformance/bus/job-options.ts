import { describe, expect, it } from '@jest/globals';
import { fixed, json, queue } from '@trunkline/bus';
import { RecordingLogger } from '../../fakes/recording-logger.js';
import { until } from '../../until.js';
import { type Kit, WAIT_MS, atLeast, bytesOf } from '../kit.js';
import { logBasedBus } from './job-kinds.js';
import { started } from './tracked-jobs.js';

const HOUR_MS = 3_600_000;

function fail(): never {
  throw new Error('busy');
}

export function describeJobOptions(kit: Kit): void {
  describe('numeric priorities', () => describePriorities(kit));
  describe('retry options', () => describeRetries(kit));
  describe('dedupeMs', () => describeDedupeScope(kit));
}

function describeDedupeScope(kit: Kit): void {
  const once = { dedupeId: 'monday', dedupeMs: 60_000 };

  for (const store of ['job', 'log-based']) {
    it(`drops only the repeats of the same key, on the ${store} store`, async () => {
      const jobs = queue(kit.name('jobs'), json<string>(), { partitions: 1, concurrency: 1 });
      const bus = await (store === 'job' ? started(kit, 'shop') : logBasedBus(kit));
      const keys = [{ key: 'ada' }, { key: 'bob' }, {}, { key: Uint8Array.of(0xfe) }, { key: Uint8Array.of(0xff) }];
      const send = (round: string) =>
        Promise.all(keys.map((key, at) => bus.enqueue(jobs, `${round} ${at}`, { ...once, ...key })));
      await Promise.all([send('first'), send('concurrent')]);
      await send('later');
      const stored: string[] = [];
      for await (const { payload } of bus.history(jobs)) stored.push(payload);
      expect(stored.toSorted()).toEqual(keys.map((_, at) => `first ${at}`));
    });
  }

  it('has a window for each key', async () => {
    const jobs = queue(kit.name('jobs'), json<string>(), { tracked: true });
    const bus = await started(kit, 'shop');
    const send = async (key: string, dedupeMs: number) =>
      (await bus.enqueue(jobs, key, { ...once, key, dedupeMs })).created;
    const first = { long: await send('long', 60_000), short: await send('short', 50) };
    await until('the short window has passed', async () => (await send('short', 50)) === true, WAIT_MS);
    expect({ first, repeat: await send('long', 50) }).toEqual({ first: { long: true, short: true }, repeat: false });
  });
}

function describePriorities(kit: Kit): void {
  it('start in order, with high as the first level and normal as the last', async () => {
    const jobs = queue(kit.name('jobs'), json<string>(), { priorities: 5, concurrency: 1, partitions: 3 });
    const bus = await started(kit, 'shop');
    for (const priority of [5, 'normal', 4, 2, 'high', 3, 1] as const)
      await bus.enqueue(jobs, `${priority}`, { priority });
    const seen: string[] = [];
    bus.work(jobs, (job) => void seen.push(job));
    expect(await atLeast(7, seen)).toEqual(['high', '1', '2', '3', '4', '5', 'normal']);
  });

  it('let none of 16 levels starve', async () => {
    const jobs = queue(kit.name('jobs'), json<number>(), { priorities: 16, concurrency: 1 });
    const bus = await started(kit, 'shop');
    const levels = [...Array.from({ length: 15 }, (_, at) => at + 2), ...Array<number>(200).fill(1)];
    await Promise.all(levels.map((priority) => bus.enqueue(jobs, priority, { priority })));
    const seen: number[] = [];
    bus.work(jobs, (job) => void seen.push(job));
    await atLeast(levels.length, seen);
    expect(new Set(seen.slice(0, 15 * 8)).size).toBe(16);
    expect(seen.slice(0, 7)).toEqual([1, 1, 1, 1, 1, 1, 1]);
  });

  it('drop duplicates within each level', async () => {
    const jobs = queue(kit.name('jobs'), json<number>(), { priorities: 4 });
    const bus = await started(kit, 'shop');
    for (const priority of [1, 2, 3, 4, 1, 2, 3, 4])
      await bus.enqueue(jobs, priority, { priority, dedupeId: 'same', dedupeMs: 60_000 });
    expect((await bus.backlog(jobs)).jobs).toBe(4);
  });

  it('have only their first and last level on the log-based store', async () => {
    const jobs = queue(kit.name('jobs'), json<number>(), { priorities: 3, partitions: 1 });
    const bus = await logBasedBus(kit);
    await expect(bus.enqueue(jobs, 2, { priority: 2 })).rejects.toMatchObject({ code: 'UNSUPPORTED' });
    for (const priority of [1, 3]) await bus.enqueue(jobs, priority, { priority });
    const channels: string[] = [];
    for await (const { payload, message } of bus.history(jobs)) channels.push(`${payload} ${message.channel}`);
    expect(channels).toEqual([`3 ${jobs.name}`, `1 ${jobs.name}.high`]);
  });
}

function describeRetries(kit: Kit): void {
  for (const store of ['job', 'log-based']) {
    it(`of a job override those of its worker, on the ${store} store`, async () => {
      const jobs = queue(kit.name('jobs'), json<string>(), { partitions: 1 });
      const bus = await (store === 'job' ? started(kit, 'shop') : logBasedBus(kit));
      const runs: Record<string, number> = {};
      const retry = { attempts: 2, backoff: () => HOUR_MS };
      const worker = bus.work(jobs, (job, { attempt }) => ((runs[job] = attempt), fail()), { retry });
      await bus.enqueue(jobs, 'usual');
      await bus.enqueue(jobs, 'once', { retry: { attempts: 1 } });
      await bus.enqueue(jobs, 'sooner', { retry: { backoff: fixed(1) } });
      await bus.enqueue(jobs, 'often', { retry: { attempts: 4, backoff: fixed(1) } });
      await until('three jobs are dead-lettered', () => worker.health().deadLettered === 3, WAIT_MS);
      expect(runs).toEqual({ usual: 1, once: 1, sooner: 2, often: 4 });
    });
  }

  it('of a job are ignored if their header is invalid', async () => {
    const jobs = queue(kit.name('jobs'), json<string>(), { retry: { attempts: 2, backoff: fixed(1) } });
    const bus = await started(kit, 'shop');
    const headers = ['{', 'null', '{"attempts":1000}', '{"backoff":{"firstMs":1,"maxMs":2}}'];
    const worker = bus.work(jobs, fail);
    for (const header of headers) {
      const { message } = await bus.prepared.create(jobs, header);
      await bus.prepared.send([{ message: { ...message, headers: new Map([['tl-retry', bytesOf(header)]]) } }]);
    }
    await until('all are dead-lettered', () => worker.health().deadLettered === headers.length, WAIT_MS);
    expect(worker.health().retried).toBe(headers.length);
  });

  it("call a worker's backoff function, and use the queue's backoff if it fails", async () => {
    const jobs = queue(kit.name('jobs'), json<string>(), { retry: { attempts: 4, backoff: fixed(1) } });
    const logger = new RecordingLogger();
    const bus = kit.bus('shop', { logger });
    const calls: string[] = [];
    const backoff = (attempt: number, error: unknown): number => {
      calls.push(`${attempt} ${(error as Error).message}`);
      return attempt === 1 ? 5 : attempt === 2 ? NaN : fail();
    };
    const worker = bus.work(jobs, fail, { retry: { backoff } });
    await bus.start();
    await bus.enqueue(jobs, 'a');
    await until('the job is dead-lettered', () => worker.health().deadLettered === 1, WAIT_MS);
    expect(calls).toEqual(['1 busy', '2 busy', '3 busy']);
    expect(JSON.stringify(logger).match(/retry\.backoff \w+/g)).toEqual([
      'retry.backoff returned',
      'retry.backoff threw',
    ]);
  });
}
