import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { BusWorld } from '@trunkline/test-support';
import { type JobMessage, RetryLater, fixed, json, queue } from '../../index.js';

const Sync = queue('sync', json<string>(), { tracked: true, retry: { attempts: 3, backoff: fixed(1) } });

let world: BusWorld;
beforeEach(() => void (world = new BusWorld()));
afterEach(() => Promise.all([world.close(), world.pass(15_000)]));

describe.each([
  ['the job store', true],
  ['the log-based store', false],
])('a job that yields with RetryLater on %s', (_, jobStore) => {
  /** Runs one job to its end. */
  async function finish(step: (page: number, save: (page: number) => Promise<void>) => Promise<void>) {
    const { store, clock } = world;
    const earlier = world.bus('api', { engine: new MemoryEngine({ store, clock, jobStore }) });
    await earlier.start();
    await earlier.enqueue(Sync, 'contacts', { id: 'a' });
    const bus = world.bus('sync', { engine: new MemoryEngine({ store, clock }) });
    let runs = 0;
    bus.work(Sync, (_job, { checkpoint = 0, saveCheckpoint }: JobMessage<unknown, number>) => {
      runs += 1;
      return step(checkpoint, saveCheckpoint);
    });
    await bus.start();
    await world.pass(5_000);
    return { state: (await bus.job(Sync, 'a').status())?.state, runs };
  }

  it('passes 1,000 pages, and has all its attempts for each', async () => {
    const failed = new Set<number>();
    const outcome = await finish(async (page, save) => {
      if (page % 200 === 199 && !failed.has(page)) throw (failed.add(page), new Error('503'));
      await save(page + 1);
      if (page + 1 < 1_010) throw new RetryLater(1);
    });
    expect(outcome).toEqual({ state: 'completed', runs: 1_015 });
  });

  it('is dead-lettered if it keeps saving the same checkpoint', async () => {
    const outcome = await finish(async (_page, save) => {
      await save(1);
      throw new RetryLater(1);
    });
    expect(outcome).toEqual({ state: 'failed', runs: 1_000 });
  });

  it('uses an attempt for an error after a changed checkpoint', async () => {
    const outcome = await finish(async (page, save) => {
      await save(page + 1);
      throw new Error('503');
    });
    expect(outcome).toEqual({ state: 'failed', runs: 3 });
  });
});
