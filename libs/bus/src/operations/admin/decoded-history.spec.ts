import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/testing';
import type { Bus } from '../../bus.js';
import { text } from '../../core/contracts/codec.js';
import { queue } from '../../core/contracts/contract.js';

const Job = queue('job', text(), { priorities: true });

let bus: Bus;
beforeEach(async () => {
  bus = new BusWorld().bus();
  await bus.start();
});
afterEach(() => bus.close());

it.each([
  ['the job store', true, ['job urgent', 'job normal']],
  ['the log-based store', false, ['job normal', 'job.high urgent']],
])('the history of a queue on %s includes its high-priority jobs', async (_, jobStore, expected) => {
  const world = new BusWorld({ jobStore });
  const sender = world.bus();
  await sender.start();
  await sender.enqueue(Job, 'urgent', { priority: 'high' });
  await sender.enqueue(Job, 'normal');
  const jobs: string[] = [];
  for await (const { payload, message } of sender.history(Job)) jobs.push(`${message.channel} ${payload}`);
  expect(jobs).toEqual(expected);
  await world.close();
});

it.each([
  ['since', 1_700_000_000_000],
  ['since', '2026-01-01'],
  ['since', new Date('yesterday')],
  ['until', { offset: Number.NaN }],
  ['partition', -1],
  ['partition', 0.5],
])('history rejects %s: %p', async (name, value) => {
  await expect(bus.history(Job, { [name]: value }).next()).rejects.toThrow(`[MISUSE] history job: ${name} must be`);
});
