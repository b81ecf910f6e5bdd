import { expect } from '@jest/globals';
import { Reject, json, queue, topic } from '@trunkline/bus';
import type { BusEngine } from '@trunkline/bus/engine';
import { until } from '@trunkline/test-support';
import type { Overview } from '../src/overview/api-types.js';
import { type Resources, WAIT_MS, eventually } from './overview-scenario.js';

const Thumbs = queue('thumbs', json<number>(), { partitions: 1 });
const ThumbsAsEvents = topic('thumbs', json<number>(), { partitions: 1 });

/** Stops a failure hook and a subscriber of a queue, for which the server keeps dead letters and finished jobs. */
export async function runIdleReaders(createEngine: () => BusEngine, resources: Resources): Promise<void> {
  const service = (name: string) => resources.service(name, createEngine());
  const [shop, audit, archive] = [service('shop'), service('audit'), service('archive')];
  shop.work(Thumbs, () => Promise.reject(new Reject('bad image')));
  await shop.start();
  const readers = [audit.onJobFailed(Thumbs, () => {}), archive.subscribe(ThumbsAsEvents, () => {})];
  await Promise.all([audit.start(), archive.start()]);
  await shop.enqueue(Thumbs, 1);
  await until('both have read the job', () => readers.every((each) => each.health().handled === 1), WAIT_MS);
  const server = await resources.console(createEngine());
  const expectIdle = (groups: string[]) =>
    eventually<Overview>(server, '/overview', ({ problems, unchecked }) => {
      const idle = problems.filter(({ kind }) => kind === 'group-without-members').map(({ subject }) => subject);
      expect({ idle: idle.toSorted(), unchecked }).toEqual({ idle: groups, unchecked: [] });
    });
  await expectIdle([]);

  await Promise.all([audit.close(), archive.close()]);
  await shop.enqueue(Thumbs, 2);
  await expectIdle(['thumbs.archive', 'thumbs.failures.audit']);
}
