import { expect, it } from '@jest/globals';
import type { Uuid } from '@trunkline/kernel';
import type { SharedTopic } from './share-group-records.js';
import { assignShares } from './simple-assignor.js';

const topic = (topicName: string, length: number) => ({
  topicId: topicName as Uuid,
  topicName,
  partitions: Array.from({ length }, (_, at) => at),
});
const assign = (previous: readonly (readonly SharedTopic[])[], ...topics: ReturnType<typeof topic>[]) =>
  assignShares(
    previous.map((owned) => ({ topicNames: ['a', 'b'], previous: owned })),
    topics,
  );

it('gives every member work and every partition equally many members, and is stable, as members come and go', () => {
  for (let partitions = 1; partitions <= 7; partitions++) {
    let assignment: readonly (readonly SharedTopic[])[] = [];
    for (let step = 1; step < 32; step++) {
      assignment = assign(
        step <= 16 ? [...assignment, []] : assignment.toSpliced(step % assignment.length, 1),
        topic('a', partitions),
      );
      const owned = assignment.map(([only]) => only!.partitions);
      const sharing = topic('a', partitions).partitions.map((at) => owned.filter((own) => own.includes(at)).length);
      expect(new Set(sharing)).toEqual(new Set([Math.ceil(owned.length / partitions)]));
      const sizes = owned.map(({ length }) => length);
      expect(Math.min(...sizes)).toBeGreaterThanOrEqual(Math.max(1, Math.max(...sizes) - 1));
      expect(assign(assignment, topic('a', partitions))).toEqual(assignment);
    }
  }
});

it('moves only the partitions that a new member needs, and balances the remainders of topics', () => {
  const before = assign([[], []], topic('a', 6));
  const after = assign([...before, []], topic('a', 6));
  expect(after.map(([only]) => only!.partitions)).toEqual([
    [0, 1],
    [3, 4],
    [2, 5],
  ]);
  const loads = assign([[], []], topic('a', 3), topic('b', 3)).map(
    (own) => own.flatMap(({ partitions }) => partitions).length,
  );
  expect(loads).toEqual([3, 3]);
});
