import { describe, expect, it } from '@jest/globals';
import { VirtualClock } from '@trunkline/platform';
import { RedeliverAfter } from '../../core/errors/engine-errors.js';
import type { Delivery } from '../../core/engine.js';
import { type DispatcherOptions, PartitionDispatcher } from './dispatcher.js';

const delivery = (offset: number, key: string | null): Delivery => ({
  channel: 'c',
  partition: 0,
  offset,
  key: key === null ? null : new TextEncoder().encode(key),
  value: new Uint8Array(1),
  headers: new Map(),
  timestampMs: 0,
  attempt: 1,
});

function setUp(options: Partial<DispatcherOptions>) {
  const clock = new VirtualClock();
  const running = new Map<number, (outcome?: Error) => void>();
  const deliver = ({ offset }: Delivery): Promise<void> =>
    new Promise((resolve, reject) => {
      running.set(offset, (failure) => (failure === undefined ? resolve() : reject(failure)));
    });
  const dispatcher = new PartitionDispatcher({ order: 'key', concurrency: 2, clock, deliver, ...options });
  const partition = dispatcher.assign('c', 0, 0);
  const end = async (offset: number, failure?: Error): Promise<void> => {
    running.get(offset)?.(failure);
    await new Promise((resolve) => setImmediate(resolve));
  };
  return { clock, dispatcher, partition, end };
}

describe('stalledMs of a dispatcher', () => {
  it('counts while a message blocks its key or the last concurrency slot', async () => {
    const { clock, dispatcher, partition, end } = setUp({});
    partition.offer(delivery(0, 'a'));
    await clock.pass(1_000);
    expect(dispatcher.stalledMs).toBe(0); // No other message is waiting.
    partition.offer(delivery(1, 'a'));
    expect(dispatcher.stalledMs).toBe(1_000);
    await end(0);
    expect(dispatcher.stalledMs).toBe(0);
    partition.offer(delivery(2, 'b'));
    await clock.pass(500);
    expect(dispatcher.stalledMs).toBe(0); // Two are running and none is waiting.
    partition.offer(delivery(3, 'c'));
    expect(dispatcher.stalledMs).toBe(500);
    await end(1, new RedeliverAfter(10_000));
    await clock.pass(200);
    expect(dispatcher.stalledMs).toBe(0); // A retry delay is not a stall.
  });

  it('counts while a running message keeps the look-ahead full', async () => {
    const { clock, dispatcher, partition, end } = setUp({ order: 'none', concurrency: 4, lookAheadMax: 3 });
    for (let offset = 0; offset < 3; offset++) partition.offer(delivery(offset, null));
    await end(1);
    await clock.pass(700);
    expect([partition.full, dispatcher.stalledMs]).toEqual([true, 700]);
  });

  it('counts while a retried message keeps the look-ahead full', async () => {
    const { clock, dispatcher, partition, end } = setUp({ lookAheadMax: 3 });
    for (let offset = 0; offset < 3; offset++) partition.offer(delivery(offset, 'a'));
    await clock.pass(100);
    await end(0, new RedeliverAfter(60_000));
    await clock.pass(700);
    expect([partition.full, dispatcher.stalledMs]).toEqual([true, 800]);
    await clock.pass(60_000);
    await end(0, new RedeliverAfter(60_000)); // The retry fails, so the others keep waiting.
    expect(dispatcher.stalledMs).toBe(60_800);
    await clock.pass(60_000);
    await end(0);
    expect([partition.full, dispatcher.stalledMs]).toEqual([true, 0]);
  });

  it('counts for one partition although another one is making progress', async () => {
    const { clock, dispatcher, partition, end } = setUp({ lookAheadMax: 2 });
    for (let offset = 0; offset < 2; offset++) partition.offer(delivery(offset, 'a'));
    await end(0, new RedeliverAfter(60_000));
    await clock.pass(700);
    const other = dispatcher.assign('c', 1, 0);
    for (let offset = 10; offset < 20; offset++) other.offer(delivery(offset, null));
    expect(dispatcher.stalledMs).toBe(700);
  });

  it('counts while a returned partition waits for the run of a key that it abandoned', async () => {
    const { clock, dispatcher, partition, end } = setUp({ concurrency: 4 });
    partition.offer(delivery(0, 'a'));
    partition.revoke();
    const returned = dispatcher.assign('c', 0, 0);
    returned.offer(delivery(0, 'a'));
    returned.offer(delivery(1, 'b'));
    await clock.pass(1_000);
    await end(1);
    expect(dispatcher).toMatchObject({ inFlight: 1, stalledMs: 1_000 });
    await end(0);
    expect(dispatcher).toMatchObject({ inFlight: 1, stalledMs: 0 });
    await end(0);
    expect(returned.position).toBe(2);
  });

  it('does not count while messages wait for a rate-limit permit', async () => {
    const { clock, dispatcher, partition, end } = setUp({ lookAheadMax: 2 });
    for (let offset = 0; offset < 2; offset++) partition.offer(delivery(offset, 'a'));
    await end(0, new RedeliverAfter(1, { until: (again) => clock.after(60_000, again) }));
    await clock.pass(700);
    expect([partition.full, dispatcher.stalledMs]).toEqual([true, 0]);
  });
});
