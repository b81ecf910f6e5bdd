import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import type { Bus } from '../../bus.js';
import { utf8 } from '@trunkline/kernel';
import { text } from '../../core/contracts/codec.js';
import { queue, topic } from '../../core/contracts/contract.js';
import { TrunklineError } from '../../core/errors/error.js';
import { HEADER } from '../../core/messages/headers.js';
import { busInternals } from '../../runtime/bus-internals.js';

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
  ['key', 7],
  ['key', null],
  ['skipUndecodable', 'yes'],
])('history rejects %s: %p', async (name, value) => {
  await expect(bus.history(Job, { [name]: value }).next()).rejects.toThrow(`[MISUSE] history job: ${name} must be`);
});

it.each([
  ['INVALID_PAYLOAD', true],
  ['STORE_UNAVAILABLE', false],
] as const)('skipUndecodable at an error with the code %s: skips is %s', async (code, skips) => {
  const decode = (): never => {
    throw new TrunklineError(code, 'from the codec');
  };
  const Events = topic('events', { ...text(), decode });
  await bus.publish(Events, 'first');
  const next = await bus
    .history(Events, { skipUndecodable: true })
    .next()
    .catch((reason: unknown) => reason);
  expect(next).toMatchObject(skips ? { done: true } : { code });
});

it('skipUndecodable does not hide that this bus lacks the claim store', async () => {
  const Events = topic('events', text());
  await bus.publish(Events, 'first');
  const ticket = { [HEADER.ceDataRef]: 'key', [HEADER.claimBytes]: '1', [HEADER.claimSha256]: '0'.repeat(64) };
  const headers = new Map(Object.entries(ticket).map(([name, value]) => [name, utf8(value)]));
  await busInternals(bus).connection.engine.publish([{ channel: 'events', value: utf8(''), headers }]);
  await expect(Array.fromAsync(bus.history(Events, { skipUndecodable: true }))).rejects.toThrow('claim store');
});
