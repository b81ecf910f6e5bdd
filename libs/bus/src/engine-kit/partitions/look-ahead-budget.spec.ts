import { describe, expect, it } from '@jest/globals';
import { VirtualClock } from '@trunkline/platform';
import type { Delivery } from '../../core/engine.js';
import { RedeliverAfter } from '../../core/errors/engine-errors.js';
import { lookAheadBudget } from '../../core/look-ahead-budget.js';
import { defaultLookAheadBytes } from '../../core/options/limits.js';
import { type DispatcherOptions, PartitionDispatcher } from './dispatcher.js';

const MIB = 1_048_576;
const value = new Uint8Array(MIB / 8);
const hang = () => new Promise<void>(() => {});
const fail = () => Promise.reject(new RedeliverAfter(3_600_000));
const log = { read: async () => ({ deliveries: [], logStart: 0 }) };

/** A subscriber on a bus of its own, with a backlog of 100 MiB. */
function subscriber(clock: VirtualClock, budgetBytes: number, options: Partial<DispatcherOptions> = {}, content = {}) {
  let offset = 0;
  const read = () => {
    const message = { channel: 'c', partition: 0, key: null, value, headers: new Map(), timestampMs: 0, attempt: 1 };
    while (!partition.full && offset < 800) partition.offer({ ...message, ...content, offset: offset++ });
  };
  const lookAhead = lookAheadBudget(clock, budgetBytes);
  const events = { ready: () => queueMicrotask(read) };
  const dispatcher = new PartitionDispatcher({
    order: 'key',
    concurrency: 1,
    clock,
    deliver: hang,
    log,
    lookAhead,
    events,
    ...options,
  });
  const partition = dispatcher.assign('c', 0, 0);
  queueMicrotask(read);
  return { dispatcher, partition, readCount: () => offset, readMib: () => offset / 8 };
}

describe('the look-ahead budget of a process', () => {
  it('bounds all subscribers together, and lets one work beside the blocked ones', async () => {
    const clock = new VirtualClock();
    const blocked = Array.from({ length: 10 }, () => subscriber(clock, 32 * MIB));
    await clock.pass(5_000);
    const healthy = subscriber(clock, 32 * MIB, { deliver: async () => {} });
    await clock.pass(10);
    expect(blocked.reduce((sum, each) => sum + each.readMib(), 0)).toBeLessThanOrEqual(32);
    expect(healthy.partition.position).toBe(800);
  });

  it('does not lower the concurrency', async () => {
    const clock = new VirtualClock();
    const { dispatcher, readMib } = subscriber(clock, 1_000, { concurrency: 15 });
    await clock.pass(10);
    expect({ running: dispatcher.inFlight, readMib: readMib() }).toEqual({ running: 15, readMib: 2 });
  });

  it('leaves each subscriber its 64 MiB on a large host', async () => {
    const clock = new VirtualClock();
    const all = Array.from({ length: 20 }, () => subscriber(clock, defaultLookAheadBytes(4_096 * MIB)));
    await clock.pass(10);
    expect(new Set(all.map((each) => each.readMib()))).toEqual(new Set([64]));
  });

  const headersOf = (count: number, bytes: number) =>
    new Map(Array.from({ length: count }, (_, at) => [`x-${at}`, new Uint8Array(bytes)]));
  const SMALL_MESSAGES = [
    ['no headers', headersOf(0, 0), 400],
    ['many headers', headersOf(100, 1), 20],
    ['a large header', headersOf(1, 100_000), 5],
  ] as const;

  it.each(SMALL_MESSAGES)('counts all that a small message with %s occupies', async (_, headers, most) => {
    const clock = new VirtualClock();
    const { readCount } = subscriber(clock, 320_000, {}, { value: new Uint8Array(1), headers });
    await clock.pass(10);
    expect(readCount()).toBeLessThanOrEqual(most);
  });

  it.each(SMALL_MESSAGES)('stalls no retries of messages with %s on a large host', async (_, headers) => {
    const clock = new VirtualClock();
    const options = { deliver: fail, lookAheadBytesMax: 1_000 };
    const content = { value: new Uint8Array(1), headers };
    const { dispatcher, readCount } = subscriber(clock, defaultLookAheadBytes(4_096 * MIB), options, content);
    await clock.pass(6_000);
    expect({ read: readCount(), failure: dispatcher.failure }).toEqual({ read: 800, failure: undefined });
  });

  it('names the option in a stall, which ends when the others have returned their part', async () => {
    const clock = new VirtualClock();
    const blocked = Array.from({ length: 4 }, () => subscriber(clock, 16 * MIB));
    const { dispatcher, readMib } = subscriber(clock, 16 * MIB, {
      deliver: ({ offset }) => (offset < 30 ? fail() : Promise.resolve()),
    });
    await clock.pass(6_000);
    expect(dispatcher.failure).toContain('its share of limits.maxLookAheadBytes; fix the cause of the failures');
    for (const each of blocked) each.dispatcher.close();
    await clock.pass(1_500);
    expect({ failure: dispatcher.failure, readMib: readMib() }).toEqual({ failure: undefined, readMib: 100 });
  });
});

it.each([
  ['copies the messages of an advancing partition that retain large buffers', () => new Uint8Array(MIB), 10],
  [
    'does not copy those that share a small one',
    (
      (shared) => () =>
        shared
    )(new Uint8Array(1_000)),
    1_000,
  ],
])('%s', async (_, bufferOf, retainedBytes) => {
  const clock = new VirtualClock();
  const retained: number[] = [];
  const deliver = ({ value: bytes }: Delivery) => {
    retained.push(bytes!.buffer.byteLength);
    return new Promise<void>((resolve) => clock.after(100, resolve));
  };
  const partition = new PartitionDispatcher({ order: 'key', concurrency: 1, clock, deliver }).assign('c', 0, 0);
  const message = { channel: 'c', partition: 0, key: null, headers: new Map(), timestampMs: 0, attempt: 1 };
  for (let offset = 0; offset < 20; offset++)
    partition.offer({ ...message, offset, value: bufferOf().subarray(0, 10) });
  await clock.pass(1_000);
  expect(retained.at(-1)).toBe(retainedBytes);
});

it('does not speak of failures when a partition is stalled by events that wait for a handler', async () => {
  const clock = new VirtualClock();
  const held = new RedeliverAfter(1_000, { parksKey: true, until: () => ({ cancel() {} }) });
  const { dispatcher } = subscriber(clock, 1_024 * MIB, { deliver: () => Promise.reject(held), lookAheadMax: 5 });
  await clock.pass(6_000);
  expect(dispatcher.failure).toBe(
    'c/0 is stalled at the limit of 5 messages that wait for a handler; deploy the handler of the kind of event at offset 0',
  );
});
