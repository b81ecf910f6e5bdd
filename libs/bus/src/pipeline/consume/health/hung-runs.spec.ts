import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { silentLogger } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import type { Bus } from '../../../bus.js';
import { text } from '../../../core/contracts/codec.js';
import { call, queue, topic } from '../../../core/contracts/contract.js';
import { topicPattern } from '../../../index.js';

const Usage = topic('usage', text());
const Reports = queue('reports', text());
const Price = call('price', { request: text(), reply: text() });
const HOUR_MS = 3_600_000;

let world: BusWorld;
let bus: Bus;
let warnings: string[];

beforeEach(() => {
  world = new BusWorld();
  warnings = [];
  const warn = (line: string): void => void (line.includes('still running') && warnings.push(line));
  bus = world.bus('shop', { logger: { ...silentLogger, warn } });
});
afterEach(() => Promise.all([world.close(), world.pass(2_000)]));

const takes = (ms: number) => () =>
  new Promise<undefined>((resolve) => world.clock.after(ms, () => resolve(undefined)));

async function expectOneWarning(fromMs: number, untilMs: number, line: string): Promise<void> {
  await world.pass(fromMs);
  expect(warnings).toEqual([]);
  await world.pass(untilMs - fromMs);
  expect(warnings).toEqual([expect.stringContaining(line)]);
  await world.pass(60_000);
  expect(warnings).toHaveLength(1);
}

it.each([
  { options: {}, afterMs: 60_000, cause: '60 s; set timeoutMs' },
  { options: { timeoutMs: 2_000 }, afterMs: 2_000, cause: 'its timeoutMs' },
  { options: { timeoutMs: 300_000 }, afterMs: 300_000, cause: 'its timeoutMs' },
])('logs a hung event with $options', async ({ options, afterMs, cause }) => {
  bus.subscribe(Usage, takes(HOUR_MS), options);
  await bus.start();
  await bus.publish(Usage, 'a');
  await expectOneWarning(afterMs, afterMs + 2_000, `subscribe usage: a message is still running after ${cause}`);
});

it.each([
  { options: {}, afterMs: 600_000, cause: '600 s; set timeoutMs' },
  { options: { timeoutMs: 2_000 }, afterMs: 2_000, cause: 'its timeoutMs' },
])('logs a hung job with $options', async ({ options, afterMs, cause }) => {
  bus.work(Reports, takes(HOUR_MS), options);
  await bus.start();
  await bus.enqueue(Reports, 'a');
  await expectOneWarning(afterMs, afterMs + 2_000, `work reports: a job is still running after ${cause}`);
});

it('logs a call that runs on after its deadline', async () => {
  bus.respond(Price, () => takes(HOUR_MS)().then(() => 'late'));
  await bus.start();
  bus.request(Price, 'a', { timeoutMs: 10_000 }).catch(() => {});
  await expectOneWarning(14_000, 21_000, 'respond price: a message is still running after its caller stopped waiting');
});

it('does not log a handler that returns soon after its timeout', async () => {
  const handler = bus.subscribe(Usage, takes(2_500), { timeoutMs: 2_000 });
  await bus.start();
  await bus.publish(Usage, 'a');
  await world.pass(300_000);
  expect({ warnings, deadLettered: handler.health().deadLettered }).toEqual({ warnings: [], deadLettered: 1 });
});

it('names a hung event in health until it ends, although nothing waits for it', async () => {
  const handlers = [
    bus.subscribe(Usage, takes(90_000)),
    bus.subscribe(topicPattern(/^usage$/, text(), { refreshMs: 1_000 }), takes(90_000), { group: 'audit' }),
  ];
  const notices = () => handlers.map((handler) => handler.health().notice);
  await bus.start();
  await world.pass(2_000);
  await bus.publish(Usage, 'a');
  await world.pass(59_000);
  expect(notices()).toEqual([undefined, undefined]);
  await world.pass(11_000);
  const notice = expect.stringMatching(/the handler of usage\/\d\/0 is still running after 60 s; set timeoutMs/);
  expect(notices()).toEqual([notice, notice]);
  await world.pass(21_000);
  expect(notices()).toEqual([undefined, undefined]);
});
