import { describe, expect, it } from '@jest/globals';
import { batchOf } from '@trunkline/test-support';
import { ProducerBudget } from './producer-budget.js';
import { ProducerState } from './producer-state.js';

const batch = (id: number, baseSequence = 0) =>
  batchOf([{ timestampMs: 1 }], { producerId: BigInt(id), producerEpoch: 0, baseSequence });

function flood(state: ProducerState, count: number, nowMs = 10): void {
  for (let id = 1000; id < 1000 + count; id++) state.apply(batch(id), nowMs);
}

describe('a producer budget', () => {
  it('bounds all logs together, and spares quiet logs and established producers', () => {
    const evictions: number[] = [];
    const budget = new ProducerBudget(100, (count) => evictions.push(count));
    const [quiet, first, second] = [1, 2, 3].map(() => new ProducerState(budget));
    quiet!.apply(batch(1), 0);
    first!.apply(batch(2), 0);
    first!.apply(batch(2, 1), 0);
    flood(first!, 300);
    flood(second!, 300);
    expect(quiet!.size + first!.size + second!.size).toBe(budget.entries);
    expect(budget.entries).toBeLessThanOrEqual(100);
    expect(quiet!.check(batch(1))).toBeDefined();
    expect(first!.check(batch(2, 1))).toBeDefined();
    expect(evictions[0]).toBe(10);
  });

  it('removes stale producers before any that may still retry', () => {
    const evictions: number[] = [];
    const budget = new ProducerBudget(100, (count) => evictions.push(count));
    const [stale, busy] = [new ProducerState(budget), new ProducerState(budget)];
    flood(stale, 30, 0);
    flood(busy, 90, 3_600_000);
    expect([stale.size, busy.size, evictions]).toEqual([0, 90, []]);
  });

  it('loads a snapshot that is over the limit, keeps the newest producers, and is freed by clear', () => {
    const stored = new ProducerState();
    flood(stored, 500);
    const budget = new ProducerBudget(100);
    const loaded = new ProducerState(budget);
    for (const entry of stored.entries()) loaded.restore(entry);
    expect(loaded.size).toBeLessThanOrEqual(100);
    expect(loaded.check(batch(1499))).toBeDefined();
    loaded.clear();
    expect(budget.entries).toBe(0);
  });
});
