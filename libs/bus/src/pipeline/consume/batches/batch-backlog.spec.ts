import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { json } from '../../../core/contracts/codec.js';
import { queue, topic } from '../../../core/contracts/contract.js';

const Rows = queue('rows', json<number>(), { partitions: 1 });
const Clicks = topic('clicks', json<number>(), { partitions: 1 });

let world: BusWorld;
let sizes: number[];
/** When each message started, in milliseconds after the start of the test. */
let starts: number[];
let startMs: number;

beforeEach(() => {
  [world, sizes, starts] = [new BusWorld(), [], []];
  startMs = world.clock.nowMs();
});
afterEach(() => world.close());

function write(rows: number[]): void {
  sizes.push(rows.length);
  starts.push(...rows.map(() => world.clock.nowMs() - startMs));
}

describe('a backlog', () => {
  const SLOW = { batch: { size: 10, waitMs: 2_000 } } as const;
  const sendAll = (count: number, send: (row: number) => Promise<unknown>) =>
    Promise.all(Array.from({ length: count }, (_, row) => send(row)));

  it.each([1, 2])('of several kinds waits only for its last batches, with a concurrency of %i', async (concurrency) => {
    const bus = world.bus();
    const views = topic('views', json<number>(), { partitions: 1 });
    const kinds = ['a', 'b', 'c', 'd', 'e'].map((name) => views.eventKind(name, json<number>()));
    for (const kind of kinds) bus.subscribe(kind, write, { ...SLOW, concurrency });
    await bus.start();
    await sendAll(200, (row) => bus.publish(kinds[row % 5]!, row));
    await world.pass(2_500);
    expect(starts).toHaveLength(200);
  });

  it.each(['key', 'partition'] as const)('of events in the order %s waits only once', async (order) => {
    const bus = world.bus();
    bus.subscribe(Clicks, write, { ...SLOW, order });
    await bus.start();
    await sendAll(15, (row) => bus.publish(Clicks, row, order === 'key' ? { key: `${row % 3}` } : {}));
    await world.pass(3_000);
    expect({ started: starts.length, firstMs: starts[0] }).toEqual({ started: 15, firstMs: 2_000 });
  });

  it.each([
    ['few keys', (row: number) => ({ key: `${row % 3}` })],
    ["a tenant's limit", () => ({ tenant: 'acme' })],
  ])('of jobs behind %s waits only once, also with several workers', async (_, optionsOf) => {
    const buses = [world.bus(), world.bus(), world.bus()];
    for (const bus of buses) {
      bus.work(Rows, write, { ...SLOW, tenantConcurrency: 3 });
      await bus.start();
    }
    await sendAll(30, (row) => buses[0]!.enqueue(Rows, row, optionsOf(row)));
    await world.pass(3_000);
    expect(starts).toHaveLength(30);
  });

  it('of jobs with keys does not count their delay as a wait', async () => {
    const bus = world.bus();
    bus.work(Rows, write, SLOW);
    await bus.start();
    await sendAll(5, (row) => bus.enqueue(Rows, row, { key: `${row}`, delayMs: 10_000 + 200 * row }));
    await world.pass(15_000);
    expect(sizes).toEqual([5]);
  });

  it.each(['job', 'event'])('of %ss with keys still collects the permits of a whole waitMs', async (kind) => {
    const bus = world.bus();
    const options = { batch: { size: 10, waitMs: 2_500 }, rate: { count: 2, perMs: 1_000 } };
    if (kind === 'job') bus.work(Rows, write, options);
    else bus.subscribe(Clicks, write, options);
    await bus.start();
    await sendAll(18, (row) =>
      kind === 'job' ? bus.enqueue(Rows, row, { key: `${row}` }) : bus.publish(Clicks, row, { key: `${row}` }),
    );
    await world.pass(15_000);
    expect(sizes).toEqual([6, 6, 6]);
  });
});
