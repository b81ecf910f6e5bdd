import { describe, expect, it } from '@jest/globals';
import {
  CooperativeStickyUserData,
  StickyUserData,
  decodeBody,
  encodeBody,
  encodeSubscription,
} from '@trunkline/kafka-protocol';
import { concatBytes } from '@trunkline/kernel';
import * as fc from 'fast-check';
import type { Assignor, GroupAssignment, GroupPeer } from './assignor.js';
import { rangeAssignor } from './range-assignor.js';
import { roundRobinAssignor } from './round-robin-assignor.js';
import { cooperativeStickyAssignor, stickyAssignor } from './sticky-assignor.js';
import { peersOf } from '../classic/subscription.js';
import { type TopicPartition, nameOfPartition } from '../../topic-partition.js';

function peer(memberId: string, topics: readonly string[], more: Partial<GroupPeer> = {}): GroupPeer {
  return {
    memberId,
    instanceId: undefined,
    rack: undefined,
    topics,
    owned: [],
    generation: -1,
    userData: null,
    ...more,
  };
}

function format(assignment: GroupAssignment): Record<string, string> {
  return Object.fromEntries([...assignment].map(([id, list]) => [id, list.map(nameOfPartition).join(' ')]));
}

function counts(sizes: Readonly<Record<string, number>>): (topic: string) => number {
  return (topic) => sizes[topic] ?? 0;
}

/** Members with random subscriptions over up to four topics, in random order. */
const groups = fc
  .record({
    sizes: fc.array(fc.nat(7), { minLength: 1, maxLength: 4 }),
    members: fc.array(fc.nat(15), { minLength: 1, maxLength: 7 }),
  })
  .map(({ sizes, members }) => {
    const topics = sizes.map((_, index) => `t${index}`);
    const partitionsOf = (topic: string): number => sizes[Number(topic.slice(1))] ?? 0;
    const peers = members.map((bits, index) =>
      peer(
        `m${index}`,
        topics.filter((_, bit) => (bits >> bit) & 1),
      ),
    );
    return { topics, partitionsOf, peers };
  });

const equalGroups = fc
  .record({ sizes: fc.array(fc.nat(9), { minLength: 1, maxLength: 4 }), members: fc.integer({ min: 1, max: 8 }) })
  .map(({ sizes, members }) => {
    const topics = sizes.map((_, index) => `t${index}`);
    const partitionsOf = (topic: string): number => sizes[Number(topic.slice(1))] ?? 0;
    return { topics, partitionsOf, peers: Array.from({ length: members }, (_, index) => peer(`m${index}`, topics)) };
  });

function loads(assignment: GroupAssignment): number[] {
  return [...assignment.values()].map(({ length }) => length);
}

/** Runs cooperative rebalances (revoke, then rejoin) until no partition moves. */
function settle(assignor: Assignor, peers: readonly GroupPeer[], partitionsOf: (topic: string) => number) {
  let current = peers;
  for (let round = 0; round < 5; round++) {
    const assignment = assignor.assign(current, partitionsOf);
    const next = current.map((member) => ({
      ...member,
      owned: assignment.get(member.memberId) ?? [],
      generation: round,
    }));
    const moved = next.some((member, index) => namesOf(member.owned) !== namesOf(current[index]!.owned));
    current = next;
    if (!moved) break;
  }
  return current;
}

function namesOf(partitions: readonly TopicPartition[]): string {
  return partitions.map(nameOfPartition).toSorted().join();
}

describe.each([rangeAssignor, roundRobinAssignor, stickyAssignor, cooperativeStickyAssignor])('$name', (assignor) => {
  it('assigns every subscribed partition to exactly one subscriber', async () => {
    await fc.assert(
      fc.property(groups, ({ topics, partitionsOf, peers }) => {
        const assignment = assignor.assign(peers, partitionsOf);
        const given: string[] = [];
        for (const [memberId, partitions] of assignment) {
          const wanted = peers.find((member) => member.memberId === memberId)!.topics;
          expect(partitions.every(({ topic }) => wanted.includes(topic))).toBe(true);
          given.push(...partitions.map(nameOfPartition));
        }
        const all = topics
          .filter((topic) => peers.some((member) => member.topics.includes(topic)))
          .flatMap((topic) => Array.from({ length: partitionsOf(topic) }, (_, index) => `${topic}/${index}`));
        expect(given.toSorted()).toEqual(all.toSorted());
      }),
    );
  });

  it('is independent of the join order', async () => {
    await fc.assert(
      fc.property(groups, ({ partitionsOf, peers }) => {
        expect(format(assignor.assign(peers.toReversed(), partitionsOf))).toEqual(
          format(assignor.assign(peers, partitionsOf)),
        );
      }),
    );
  });

  it('assigns nothing for missing topics', () => {
    expect(format(assignor.assign([peer('m', ['missing'])], () => 0))).toEqual({ m: '' });
  });
});

describe.each([roundRobinAssignor, stickyAssignor, cooperativeStickyAssignor])('$name', (assignor) => {
  it('balances within one partition if all subscriptions are equal', async () => {
    await fc.assert(
      fc.property(equalGroups, ({ partitionsOf, peers }) => {
        const each = loads(assignor.assign(peers, partitionsOf));
        expect(Math.max(...each) - Math.min(...each)).toBeLessThanOrEqual(1);
      }),
    );
  });
});

describe('range', () => {
  // Vectors of Apache Kafka's RangeAssignorTest.
  it('assigns each topic separately and gives the remainder to the first members', () => {
    const peers = [peer('consumer1', ['topic1', 'topic2']), peer('consumer2', ['topic1', 'topic2'])];
    expect(format(rangeAssignor.assign(peers, counts({ topic1: 3, topic2: 3 })))).toEqual({
      consumer1: 'topic1/0 topic1/1 topic2/0 topic2/1',
      consumer2: 'topic1/2 topic2/2',
    });
  });

  it('divides a topic among its subscribers', () => {
    const peers = [
      peer('consumer1', ['topic1']),
      peer('consumer2', ['topic1', 'topic2']),
      peer('consumer3', ['topic1']),
    ];
    expect(format(rangeAssignor.assign(peers, counts({ topic1: 3, topic2: 2 })))).toEqual({
      consumer1: 'topic1/0',
      consumer2: 'topic1/1 topic2/0 topic2/1',
      consumer3: 'topic1/2',
    });
  });

  it('puts static members first, in the order of their instance ids', () => {
    const peers = [
      peer('consumer1', ['topic1'], { instanceId: 'instance2' }),
      peer('consumer2', ['topic1'], { instanceId: 'instance1' }),
      peer('aaa', ['topic1']),
    ];
    expect(format(rangeAssignor.assign(peers, counts({ topic1: 4 })))).toEqual({
      consumer2: 'topic1/0 topic1/1',
      consumer1: 'topic1/2',
      aaa: 'topic1/3',
    });
  });
});

describe('roundrobin', () => {
  // Vectors of Apache Kafka's RoundRobinAssignorTest.
  it('assigns partitions in rotation', () => {
    const peers = [peer('consumer1', ['topic1', 'topic2']), peer('consumer2', ['topic1', 'topic2'])];
    expect(format(roundRobinAssignor.assign(peers, counts({ topic1: 3, topic2: 3 })))).toEqual({
      consumer1: 'topic1/0 topic1/2 topic2/1',
      consumer2: 'topic1/1 topic2/0 topic2/2',
    });
  });

  it('skips members that do not subscribe', () => {
    const peers = [
      peer('consumer1', ['topic1']),
      peer('consumer2', ['topic1', 'topic2']),
      peer('consumer3', ['topic1']),
    ];
    expect(format(roundRobinAssignor.assign(peers, counts({ topic1: 3, topic2: 2 })))).toEqual({
      consumer1: 'topic1/0',
      consumer2: 'topic1/1 topic2/0 topic2/1',
      consumer3: 'topic1/2',
    });
  });
});

describe('sticky', () => {
  it('balances through chains of members', () => {
    const peers = [peer('a', ['x', 'y']), peer('b', ['y', 'z']), peer('c', ['z'])];
    const owned = (topic: string, count: number): TopicPartition[] =>
      Array.from({ length: count }, (_, partition) => ({ topic, partition }));
    const before = [
      { ...peers[0]!, owned: owned('x', 4), generation: 1 },
      { ...peers[1]!, owned: owned('y', 4), generation: 1 },
      { ...peers[2]!, owned: owned('z', 1), generation: 1 },
    ];
    const each = loads(stickyAssignor.assign(before, counts({ x: 4, y: 4, z: 1 })));
    expect(each).toEqual([4, 4, 1]); // c subscribes only to z, which has one partition.
    const wider = loads(
      stickyAssignor.assign(
        [peer('a', ['x', 'y']), peer('b', ['y', 'z']), peer('c', ['z'])],
        counts({ x: 2, y: 2, z: 8 }),
      ),
    );
    expect(wider).toEqual([4, 4, 4]);
  });

  it('moves nothing when nothing has changed', async () => {
    await fc.assert(
      fc.property(groups, ({ partitionsOf, peers }) => {
        const settled = settle(cooperativeStickyAssignor, peers, partitionsOf);
        const again = cooperativeStickyAssignor.assign(settled, partitionsOf);
        for (const { memberId, owned } of settled) expect(namesOf(again.get(memberId) ?? [])).toBe(namesOf(owned));
      }),
    );
  });

  it('moves only what a new member needs', async () => {
    await fc.assert(
      fc.property(equalGroups, ({ topics, partitionsOf, peers }) => {
        const settled = settle(cooperativeStickyAssignor, peers, partitionsOf);
        const total = settled.reduce((sum, { owned }) => sum + owned.length, 0);
        const after = settle(cooperativeStickyAssignor, [...settled, peer('new', topics)], partitionsOf);
        expect(after.at(-1)!.owned).toHaveLength(Math.floor(total / (peers.length + 1)));
        const kept = settled.filter(({ owned }, index) => {
          const now = new Set(after[index]!.owned.map(nameOfPartition));
          return (
            now.size <= owned.length && [...now].every((name) => owned.some((old) => nameOfPartition(old) === name))
          );
        });
        expect(kept).toHaveLength(settled.length);
      }),
    );
  });

  it("gives a departed member's partitions to the least loaded members and moves nothing else", async () => {
    await fc.assert(
      fc.property(equalGroups, ({ partitionsOf, peers }) => {
        const settled = settle(cooperativeStickyAssignor, peers, partitionsOf);
        const rest = settled.slice(1);
        const after = settle(cooperativeStickyAssignor, rest, partitionsOf);
        rest.forEach(({ owned }, index) => {
          const now = new Set(after[index]!.owned.map(nameOfPartition));
          expect(owned.every((partition) => now.has(nameOfPartition(partition)))).toBe(true);
        });
      }),
    );
  });

  it('resolves conflicting claims in favour of the later generation', () => {
    const owned = [{ topic: 't', partition: 0 }];
    const later = [peer('a', ['t'], { owned, generation: 3 }), peer('b', ['t'], { owned, generation: 4 })];
    expect(format(stickyAssignor.assign(later, counts({ t: 1 })))).toEqual({ a: '', b: 't/0' });
  });

  it('reads the user data of eager sticky Java members', () => {
    const previousAssignment = [{ topic: 't', partitions: [1] }];
    const userData = concatBytes(encodeBody(StickyUserData, 1, { previousAssignment, generation: 5 }));
    const assignment = stickyAssignor.assign([peer('a', ['t'], { userData }), peer('b', ['t'])], counts({ t: 2 }));
    expect(format(assignment)).toEqual({ a: 't/1', b: 't/0' });
  });

  it('ignores malformed user data', () => {
    const userData = new Uint8Array([9, 9, 9]);
    expect(format(stickyAssignor.assign([peer('a', ['t'], { userData })], counts({ t: 1 })))).toEqual({ a: 't/0' });
  });

  it('encodes its previous assignment and generation', () => {
    const held = [{ topic: 't', partition: 1 }];
    const bytes = stickyAssignor.userData!({ topics: ['t'], held, generation: 7 })!;
    expect(decodeBody(StickyUserData, 1, bytes)).toEqual({
      previousAssignment: [{ topic: 't', partitions: [1] }],
      generation: 7,
    });
  });
});

describe('cooperative-sticky', () => {
  it('never assigns a partition that another member still owns', async () => {
    await fc.assert(
      fc.property(groups, fc.nat(), ({ partitionsOf, peers }, salt) => {
        const settled = settle(cooperativeStickyAssignor, peers, partitionsOf);
        // Any member may join or leave.
        const changed = settled.filter((_, index) => (salt >> index) % 3 !== 0);
        changed.push(peer('new', ['t0', 't1']));
        const assignment = cooperativeStickyAssignor.assign(changed, partitionsOf);
        for (const [memberId, partitions] of assignment) {
          for (const partition of partitions) {
            const owner = changed.find(({ owned }) =>
              owned.some((old) => nameOfPartition(old) === nameOfPartition(partition)),
            );
            expect(owner?.memberId ?? memberId).toBe(memberId);
          }
        }
      }),
    );
  });

  it('converges after one more rebalance', () => {
    const first = settle(cooperativeStickyAssignor, [peer('a', ['t'])], counts({ t: 4 }));
    const second = cooperativeStickyAssignor.assign([...first, peer('b', ['t'])], counts({ t: 4 }));
    expect([...second.values()].map(({ length }) => length)).toEqual([2, 0]);
    const current = first.map((member) => ({ ...member, owned: second.get('a')!, generation: 2 }));
    const third = cooperativeStickyAssignor.assign([...current, peer('b', ['t'])], counts({ t: 4 }));
    expect([...third.values()].map(({ length }) => length)).toEqual([2, 2]);
  });

  it('reads the generation of older members from their user data', () => {
    const userData = concatBytes(encodeBody(CooperativeStickyUserData, 0, { generation: 4 }));
    const ownedPartitions = [{ topic: 't', partitions: [0] }];
    const metadata = encodeSubscription(1, { topics: ['t'], userData, ownedPartitions });
    const late = encodeSubscription(3, { topics: ['t'], ownedPartitions, generationId: 3 });
    const peers = peersOf([
      { memberId: 'a', groupInstanceId: null, metadata },
      { memberId: 'b', groupInstanceId: null, metadata: late },
    ]);
    expect(format(cooperativeStickyAssignor.assign(peers, counts({ t: 1 })))).toEqual({ a: 't/0', b: '' });
  });
});
