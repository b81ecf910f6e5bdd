import { describe, expect, it } from '@jest/globals';
import type { Uuid } from '@trunkline/kernel';
import { SeededRandom } from '@trunkline/platform';
import { NO_PARTITIONS, type Partitions, contains, partitionCount, toList } from '../partitions.js';
import type { SubscribedTopic } from './assignor.js';
import { assignRanges } from './range.js';
import { assignUniformly } from './uniform.js';

const times = <T>(length: number, build: (at: number) => T): T[] => Array.from({ length }, (_, at) => build(at));
const everyone = (count: number) => times(count, (at) => at);
const members = (count: number, previous: readonly Partitions[] = []) =>
  times(count, (at) => ({ memberId: `m${at}`, instanceId: null, previous: previous[at] ?? NO_PARTITIONS }));
const topic = (name: string, length: number, subscribers: number[]): SubscribedTopic => ({
  topic: { id: name as Uuid, name, partitions: { length } },
  subscribers,
});
const shown = (assignments: readonly Partitions[]) =>
  assignments.map((each) =>
    toList(each)
      .flatMap(({ topicId, partitions }) => partitions.map((at) => topicId + at))
      .join(' '),
  );

function moved(before: readonly Partitions[], after: readonly Partitions[]): number {
  const lost = before.flatMap((each, member) =>
    toList(each).flatMap(({ topicId, partitions }) =>
      partitions.filter((at) => !contains(after[member]!, topicId, at)),
    ),
  );
  return lost.length;
}

/** The lowest sum of squared loads of any assignment, by exhaustive search. */
function bestCost(choices: readonly (readonly number[])[], loads: number[]): number {
  const [first, ...rest] = choices;
  if (first === undefined) return cost(loads);
  return Math.min(...first.map((member) => bestCost(rest, loads.with(member, loads[member]! + 1))));
}
const cost = (loads: readonly number[]) => loads.reduce((sum, load) => sum + load * load, 0);

describe('the uniform assignor', () => {
  it('finds the best possible balance for any subscriptions, and then moves nothing', () => {
    const random = new SeededRandom(1);
    for (let run = 0; run < 300; run++) {
      const count = 1 + random.below(5);
      const draw = () =>
        times(1 + random.below(4), (at) => {
          const subscribers = everyone(count).filter(() => random.below(2) === 0);
          return topic(`t${at}-`, 1 + random.below(2), subscribers.length > 0 ? subscribers : [random.below(count)]);
        });
      const topics = draw();
      const assignments = assignUniformly(members(count, assignUniformly(members(count), draw())), topics);
      const choices = topics.flatMap(({ topic: { id, partitions }, subscribers }) =>
        times(partitions.length, (at) => {
          const owners = everyone(count).filter((member) => contains(assignments[member]!, id, at));
          expect(owners.length === 1 && subscribers.includes(owners[0]!)).toBe(true);
          return subscribers;
        }),
      );
      expect(cost(assignments.map(partitionCount))).toBe(
        bestCost(
          choices,
          times(count, () => 0),
        ),
      );
      expect(moved(assignments, assignUniformly(members(count, assignments), topics))).toBe(0);
    }
  });

  it('moves only what a new member needs, and only what a leaving member had, among 10,000 partitions', () => {
    const topics = (count: number) => times(100, (at) => topic(`t${at}-`, 100, everyone(count)));
    const first = assignUniformly(members(300), topics(300));
    const second = assignUniformly(members(301, first), topics(301));
    expect(new Set(second.map(partitionCount))).toEqual(new Set([33, 34]));
    expect(moved(first, second)).toBe(33);
    expect(moved(second.slice(1), assignUniformly(members(300, second.slice(1)), topics(300)))).toBe(0);
  });

  it('leaves each member a part of each topic', () => {
    const topics = (count: number) => [topic('a', 2, everyone(count)), topic('b', 2, everyone(count))];
    const alone = assignUniformly(members(1), topics(1));
    expect(shown(assignUniformly(members(2, alone), topics(2)))).toEqual(['a0 b0', 'a1 b1']);
  });

  it('gives a partition that two members claim to one of them', () => {
    const topics = [topic('a', 2, [0, 1])];
    const [all] = assignUniformly(members(1), [topic('a', 3, [0])]);
    expect(shown(assignUniformly(members(2, [all!, all!]), topics))).toEqual(['a0', 'a1']);
  });
});

describe('the range assignor', () => {
  it('co-partitions topics, and orders static members first, by instance id', () => {
    const all = members(3).map((member, at) => ({ ...member, instanceId: [null, 'z', 'y'][at] ?? null }));
    const topics = [topic('a', 4, [0, 1, 2]), topic('b', 4, [0, 1, 2]), topic('c', 1, [0, 1])];
    expect(shown(assignRanges(all, topics))).toEqual(['a3 b3', 'a2 b2 c0', 'a0 a1 b0 b1']);
  });
});
