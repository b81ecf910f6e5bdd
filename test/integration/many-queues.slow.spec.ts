import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { every, queue, text } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { EmbeddedFixture } from './embedded-fixture.js';

const DAY_MS = 86_400_000;

let fixture: EmbeddedFixture;
beforeEach(async () => {
  fixture = await EmbeddedFixture.start();
});
afterEach(() => fixture.close());

it('an application with 25 tracked queues and 20 schedules has at most 60 partitions', async () => {
  const bus = fixture.bus();
  const queues = Array.from({ length: 25 }, (_, at) => queue(`jobs-${at}`, text(), { tracked: true }));
  for (const each of queues) bus.work(each, () => {});
  for (let at = 0; at < 20; at++) bus.schedule(`report-${at}`, every(DAY_MS), () => {});
  await bus.start();
  await Promise.all(queues.map((each) => bus.enqueue(each, 'later', { delayMs: DAY_MS })));
  const { listChannels, partitionCount } = busInternals(bus).connection.engine.capabilities;
  const names = (await listChannels()).map(({ channel }) => channel).filter((name) => !name.startsWith('__'));
  const counts = await Promise.all(names.map((name) => partitionCount!(name)));
  expect(counts.reduce((sum, count) => sum + count)).toBeLessThanOrEqual(60);
  expect(bus.health().status).toBe('up');
});
