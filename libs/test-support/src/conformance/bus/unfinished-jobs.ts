import { describe, expect, it } from '@jest/globals';
import { fixed, json, queue } from '@trunkline/bus';
import { type Kit, WAIT_MS, atLeast } from '../kit.js';
import { until } from '../../until.js';

/** An engine may delete the finished jobs when a worker stops, as it does on Apache Kafka. */
export function describeUnfinishedJobs(kit: Kit): void {
  describe('a worker that stops', () => {
    it.each([
      ['with key order', {}, 'key'],
      ['with priorities', { priorities: true }, 'none'],
      ['without order', {}, 'none'],
    ] as const)('leaves every unfinished job to the next one, %s', async (_, options, order) => {
      const retry = { attempts: 100, backoff: fixed(300) };
      const jobs = queue(kit.name('jobs'), json<string>(), { partitions: 1, retry, ...options });
      const [finished, failed]: [string[], Set<string>] = [[], new Set()];
      const first = kit.bus('shop');
      const workUnlessOpen = (job: string): void => {
        if (job.startsWith('done')) return void finished.push(job);
        failed.add(job);
        throw new Error('not yet');
      };
      const handler = first.work(jobs, workUnlessOpen, { order });
      await first.start();
      const sent: string[] = [];
      const send = async (name: string, delayMs = 0): Promise<void> => {
        for (const priority of 'priorities' in options ? (['normal', 'high'] as const) : [undefined]) {
          const job = `${name} ${priority ?? ''}`;
          sent.push(job);
          await first.enqueue(jobs, job, { key: job, ...(delayMs > 0 && { delayMs }), ...(priority && { priority }) });
        }
      };
      await send('done first');
      await send('retrying');
      await send('done after a retrying one');
      await send('done after a delay', 50);
      await until('each job has run', () => finished.length + failed.size === sent.length, WAIT_MS);
      handler.pause();
      await send('waiting');
      await send('delayed', 1_000);
      await first.drain(5_000);

      const second = kit.bus('shop');
      second.work(jobs, (job) => void finished.push(job), { order });
      await second.start();
      expect((await atLeast(sent.length, finished)).toSorted()).toEqual(sent.toSorted());
    });
  });
}
