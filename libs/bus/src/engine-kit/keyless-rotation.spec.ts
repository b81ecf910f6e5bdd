import { expect, it } from '@jest/globals';
import { KeylessRotation } from './keyless-rotation.js';

const stoppedClock = { monotonicMs: () => 0 };

function partitionsOf(rotation: KeylessRotation, count: number, group?: object): number[] {
  return Array.from({ length: count }, () => rotation.next(4, group));
}

it('spreads a group over the partitions in a slow stream', () => {
  expect(partitionsOf(new KeylessRotation(stoppedClock), 5, {})).toEqual([0, 1, 2, 3, 0]);
});

it('gives the groups of a fast stream one partition each, in turn', () => {
  const rotation = new KeylessRotation(stoppedClock);
  partitionsOf(rotation, 1_024);
  const used = Array.from({ length: 5 }, () => [...new Set(partitionsOf(rotation, 50, {}))]);
  expect(used).toEqual([[3], [0], [1], [2], [3]]);
  expect(new Set(partitionsOf(rotation, 128)).size).toBe(4);
});
