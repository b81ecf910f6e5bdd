import { describe, expect, it } from '@jest/globals';
import { VirtualClock } from '@trunkline/platform';
import type { Lease, LeaseSource } from './lease-source.js';
import { SettlementQueue } from './settlement-queue.js';

const accept = (key: Uint8Array | null) => ({ kind: 'accept', lease: { delivery: { key } } as Lease }) as const;

/** A queue that lets settlements wait, with an accepted message that has no key. */
function lingering() {
  const clock = new VirtualClock();
  const batches: number[] = [];
  const settle: LeaseSource['settle'] = async ({ length }) => void batches.push(length);
  const source = { leaseMs: 1_000, claim: async () => [], renew: async () => [], settle };
  const changed = (): void => queue.flush();
  const queue = new SettlementQueue<Lease>({
    clock,
    source,
    changed,
    onError: undefined,
    lingerMs: 2,
    stored: () => {},
  });
  queue.add(accept(null));
  queue.flush();
  expect(batches).toEqual([]);
  return { clock, queue, batches };
}

describe('a settlement that may wait', () => {
  it('is sent after that time, with those that followed', () => {
    const { clock, queue, batches } = lingering();
    queue.add(accept(null));
    clock.advance(2);
    expect(batches).toEqual([2]);
  });

  it('travels with one that cannot wait', () => {
    const { queue, batches } = lingering();
    queue.add(accept(Uint8Array.of(1)));
    queue.flush();
    expect(batches).toEqual([2]);
  });
});
