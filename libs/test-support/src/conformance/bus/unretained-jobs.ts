import { describe, expect, it } from '@jest/globals';
import { type QueueEvent, Reject, json, queue } from '@trunkline/bus';
import { until } from '../../until.js';
import { type Kit, WAIT_MS, rejection } from '../kit.js';
import { started } from './tracked-jobs.js';

/** More than one report holds. */
const ROWS = 1_200;

async function remainingValues(events: AsyncIterable<{ readonly value: unknown }>): Promise<unknown[]> {
  const values: unknown[] = [];
  for await (const { value } of events) values.push(value);
  return values;
}

/** A waiting job of a queue that keeps no finished ones, and a watcher that is between two calls of the store. */
async function watchedJob(kit: Kit) {
  const options = {
    tracked: true,
    output: json<number>(),
    result: json<number>(),
    keepFinishedMs: 0,
    keepFailedMs: 0,
  } as const;
  const reports = queue(kit.name('reports'), json<number>(), options);
  const bus = await started(kit, 'shop');
  await bus.enqueue(reports, ROWS, { id: 'a' });
  const job = bus.job(reports, 'a');
  const watch = job.watch();
  expect((await watch.next()).value).toMatchObject({ value: 'waiting' });
  const forgotten = () => until('the job is forgotten', async () => (await job.status()) === undefined, WAIT_MS);
  return { bus, reports, job, watch, forgotten };
}

export function describeUnretainedJobs(kit: Kit): void {
  describe('a job that is not retained', () => {
    it('gives all its output and its final state to a watcher that began earlier, and to no later one', async () => {
      const { bus, reports, job, watch, forgotten } = await watchedJob(kit);
      const rows = Array.from({ length: ROWS }, (_, row) => row);
      bus.work(reports, async (_, message) => (await Promise.all(rows.map((row) => message.emit(row)))).length);
      await forgotten();
      expect(await remainingValues(watch)).toEqual([...rows, 'completed']);
      await expect(job.watch().next()).rejects.toMatchObject({ code: 'JOB_NOT_FOUND' });
    });

    it('shows its cancellation to a watcher although a new job has its id', async () => {
      const { bus, reports, job, watch, forgotten } = await watchedJob(kit);
      await job.cancel();
      bus.work(reports, (count) => count); // A worker sets the queue's retention.
      await forgotten();
      await bus.enqueue(reports, 1, { id: 'a' });
      expect((await watch.next()).value).toMatchObject({ value: 'cancelled' });
    });

    it('shows its failure to a watcher of the job that it replaced', async () => {
      const { bus, reports, watch, forgotten } = await watchedJob(kit);
      await bus.enqueue(reports, 1, { id: 'a', ifExists: 'replace' });
      bus.work(reports, () => Promise.reject(new Reject('invalid')));
      await forgotten();
      expect(await remainingValues(watch)).toEqual(['failed']);
    });

    it('gives the result of its replacement to an earlier result(), whatever that job has reported', async () => {
      const { bus, reports, job, watch } = await watchedJob(kit);
      await watch.return!();
      const result = job.result({ timeoutMs: WAIT_MS });
      await job.status();
      await bus.enqueue(reports, 7, { id: 'a', ifExists: 'replace' });
      bus.work(reports, async (count, message) => {
        await Promise.all([message.emit(1), message.progress(50)]);
        return count;
      });
      expect(await result).toBe(7);
    });

    it('shows its end to an earlier result() and to a watcher of its queue', async () => {
      const { bus, reports, job, watch } = await watchedJob(kit);
      await watch.return!();
      const result = job.result({ timeoutMs: WAIT_MS });
      const events: QueueEvent[] = [];
      const follow = async (): Promise<void> => {
        for await (const event of bus.jobs(reports).watch()) events.push(event);
      };
      const following = rejection(follow());
      await until('the watch has started', async () => (await bus.enqueue(reports, 0), events.length > 0), WAIT_MS);
      bus.work(reports, (count) => count);
      expect(await result).toBe(ROWS);
      await until('its end', () => events.some(({ id, value }) => id === 'a' && value === 'completed'), WAIT_MS);
      await bus.close();
      await following;
    });
  });
}
