import { expect, it } from '@jest/globals';
import { Bus, json, topic } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { demo, openConsole, screenshot } from './harness.js';

const WAIT_MS = 40_000;

it('pauses a running subscriber, moves it to an earlier time, and resumes it', async () => {
  const Postings = topic('replay.postings', json<number>(), { partitions: 1 });
  const group = 'replay.postings.ledger';
  const engine = kafka({ brokers: demo.brokers.split(',') });
  const bus = new Bus({ service: 'ledger', engine, clock: nodeClock, random: nodeRandom, announcements: false });
  const handled: number[] = [];
  bus.subscribe(Postings, (event) => void handled.push(event));
  try {
    await bus.start();
    for (const event of [1, 2]) await bus.publish(Postings, event);
    await until('both are committed', async () => (await engine.capabilities.lag(Postings.name, group)) === 0, WAIT_MS);
    const page = await openConsole('/cluster');
    const button = (name: string) => page.getByRole('button', { name, exact: true });
    await page.getByLabel('Filter groups').fill(group);
    await page.getByRole('table', { name: 'Groups' }).getByText(group).click();
    await button('Reset offsets…').click();
    await page.getByLabel('Move to').selectOption('time');
    await page.getByLabel('Local time').fill('2020-01-01T00:00');
    await page.getByText('Pause it before').waitFor();
    expect(await button('Reset 1 partition').isDisabled()).toBe(true);
    await button('Pause the group').click();
    await page.getByText('It skips no unfinished message.').waitFor();
    await screenshot(page, 'reset-paused');
    await button('Reset 1 partition').click();
    await button('Resume').click();
    await until('both are replayed', () => handled.length === 4, WAIT_MS);
    expect(handled).toEqual([1, 2, 1, 2]);
  } finally {
    await bus.close();
  }
});
