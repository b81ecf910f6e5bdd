import { describe, expect, it } from '@jest/globals';
import { DeadlineHeap } from './deadline-heap.js';

describe('DeadlineHeap', () => {
  it('returns due keys earliest first, each at its latest deadline', () => {
    const heap = new DeadlineHeap<string>();
    for (const [key, atMs] of Object.entries({ a: 30, b: 10, c: 20, d: 5 })) heap.set(key, atMs);
    heap.set('b', 40);
    heap.set('d', undefined);
    expect(heap.peek()).toEqual({ key: 'c', atMs: 20 });
    expect(heap.takeDue(30)).toEqual(['c', 'a']);
    expect([heap.size, heap.pop(), heap.pop()]).toEqual([1, { key: 'b', atMs: 40 }, undefined]);
  });

  it('returns a key once when its deadline is moved and moved back', () => {
    const heap = new DeadlineHeap<string>();
    for (const atMs of [10, 20, 10]) heap.set('a', atMs);
    expect(heap.takeDue(100)).toEqual(['a']);
  });

  it('is empty after clear', () => {
    const heap = new DeadlineHeap<string>();
    heap.set('a', 1);
    heap.clear();
    expect([heap.size, heap.peek()]).toEqual([0, undefined]);
  });

  it('matches a sorted list over many updates', () => {
    const heap = new DeadlineHeap<number>();
    const model = new Map<number, number>();
    for (let step = 1; step <= 5_000; step++) {
      const [key, atMs] = [(step * 31) % 50, (step * 7_919) % 10_007];
      heap.set(key, atMs);
      model.set(key, atMs);
      if (step % 500 !== 0) continue;
      const due = [...model].filter(([, at]) => at <= 5_000).toSorted((a, b) => a[1] - b[1]);
      expect(heap.takeDue(5_000)).toEqual(due.map(([dueKey]) => dueKey));
      for (const [dueKey] of due) model.delete(dueKey);
      expect(heap.size).toBe(model.size);
    }
  });
});
