import { describe, expect, it } from '@jest/globals';
import { type Uuid, ZERO_UUID } from '@trunkline/kernel';
import { EMPTY_IMAGE, type MetadataResponse, imageAfter, imageAfterLeader, imageWithout } from './image.js';

const FIRST_ID = 'AAAAAAAAAAAAAAAAAAAAAQ' as Uuid;
const SECOND_ID = 'AAAAAAAAAAAAAAAAAAAAAg' as Uuid;

interface TopicSpec {
  readonly name: string;
  readonly topicId?: Uuid;
  readonly errorCode?: number;
  /** Leader and epoch by partition. */
  readonly leaders?: readonly (readonly [leader: number, epoch: number])[];
}

function response(topics: readonly TopicSpec[], brokers: readonly number[] = [1, 2]): MetadataResponse {
  return {
    throttleTimeMs: 0,
    brokers: brokers.map((nodeId) => ({ nodeId, host: `10.0.0.${nodeId}`, port: 9092, rack: null })),
    clusterId: 'c',
    controllerId: 1,
    clusterAuthorizedOperations: 0,
    errorCode: 0,
    topics: topics.map(({ name, topicId = FIRST_ID, errorCode = 0, leaders = [] }) => ({
      errorCode,
      name,
      topicId,
      isInternal: false,
      topicAuthorizedOperations: 0,
      partitions: leaders.map(([leaderId, leaderEpoch], partitionIndex) => ({
        errorCode: 0,
        partitionIndex,
        leaderId,
        leaderEpoch,
        replicaNodes: [1, 2],
        isrNodes: [1],
        offlineReplicas: [],
      })),
    })),
  };
}

const one = imageAfter(EMPTY_IMAGE, response([{ name: 'a', leaders: [[1, 5]] }]));
const leaderOf = (image: typeof one, topic = 'a', partition = 0): readonly [number, number] | undefined => {
  const found = image.topics.get(topic)?.partitions[partition];
  return found && [found.leader, found.leaderEpoch];
};

describe('the cluster image', () => {
  it('indexes brokers, topics and topic IDs', () => {
    expect([...one.brokers.keys()]).toEqual([1, 2]);
    expect(one.topicsById.get(FIRST_ID)).toBe(one.topics.get('a'));
    expect(leaderOf(one)).toEqual([1, 5]);
  });

  it('keeps topics that a response does not mention', () => {
    const next = imageAfter(one, response([{ name: 'b', topicId: SECOND_ID, leaders: [[2, 1]] }]));
    expect([...next.topics.keys()]).toEqual(['a', 'b']);
  });

  it('never mutates an earlier image', () => {
    const before = JSON.stringify([...one.topics]);
    imageAfter(one, response([{ name: 'a', leaders: [[2, 6]] }]));
    expect(JSON.stringify([...one.topics])).toBe(before);
    expect(Object.isFrozen(one.topics.get('a')?.partitions)).toBe(true);
  });

  it('accepts a leader with a later epoch', () => {
    expect(leaderOf(imageAfter(one, response([{ name: 'a', leaders: [[2, 6]] }])))).toEqual([2, 6]);
  });

  it('ignores a leader with an earlier epoch', () => {
    expect(leaderOf(imageAfter(one, response([{ name: 'a', leaders: [[2, 4]] }])))).toEqual([1, 5]);
  });

  it('accepts any epoch if the topic ID has changed', () => {
    const next = imageAfter(one, response([{ name: 'a', topicId: SECOND_ID, leaders: [[2, 0]] }]));
    expect(leaderOf(next)).toEqual([2, 0]);
    expect(next.topicsById.has(FIRST_ID)).toBe(false);
  });

  it('compares epochs on brokers without topic IDs', () => {
    const old = imageAfter(EMPTY_IMAGE, response([{ name: 'a', topicId: ZERO_UUID, leaders: [[1, 5]] }]));
    expect(old.topicsById.size).toBe(0);
    expect(leaderOf(imageAfter(old, response([{ name: 'a', topicId: ZERO_UUID, leaders: [[2, 4]] }])))).toEqual([1, 5]);
  });

  it('accepts every leader from brokers without leader epochs', () => {
    const old = imageAfter(EMPTY_IMAGE, response([{ name: 'a', leaders: [[1, -1]] }]));
    expect(leaderOf(imageAfter(old, response([{ name: 'a', leaders: [[2, -1]] }])))).toEqual([2, -1]);
  });

  it('drops a topic that the brokers no longer know', () => {
    for (const errorCode of [3, 17, 100])
      expect(imageAfter(one, response([{ name: 'a', errorCode }])).topics.has('a')).toBe(false);
  });

  it('keeps a topic that has a transient error', () => {
    expect(leaderOf(imageAfter(one, response([{ name: 'a', errorCode: 5 }])))).toEqual([1, 5]);
  });

  it('includes added partitions', () => {
    const leaders = [
      [1, 5],
      [2, 0],
    ] as const;
    expect(leaderOf(imageAfter(one, response([{ name: 'a', leaders }])), 'a', 1)).toEqual([2, 0]);
  });

  it('omits duplicate partitions and those after a gap', () => {
    const reported = response([
      {
        name: 'a',
        leaders: [
          [1, 5],
          [1, 5],
          [1, 5],
        ],
      },
    ]);
    const [topic] = reported.topics;
    const indexes = [0, 0, 2_000_000_000];
    const partitions = topic!.partitions.map((one, at) => ({ ...one, partitionIndex: indexes[at]! }));
    const next = imageAfter(EMPTY_IMAGE, { ...reported, topics: [{ ...topic!, partitions }] });
    expect(next.topics.get('a')?.partitions).toHaveLength(1);
  });

  it('drops brokers that are no longer listed', () => {
    expect([...imageAfter(one, response([], [2])).brokers.keys()]).toEqual([2]);
  });

  it('can have topics removed', () => {
    expect(imageWithout(one, ['a']).topics.size).toBe(0);
    expect(imageWithout(one, ['b'])).toBe(one);
  });
});

describe('a leader hint', () => {
  const node = { nodeId: 3, host: '10.0.0.3', port: 9092, rack: undefined };

  it('is applied if its epoch is later', () => {
    expect(leaderOf(imageAfterLeader(one, 'a', 0, { nodeId: 2, epoch: 6 }))).toEqual([2, 6]);
  });

  it('can introduce a new broker', () => {
    const next = imageAfterLeader(one, 'a', 0, { nodeId: 3, epoch: 6 }, node);
    expect(next.brokers.get(3)).toEqual(node);
    expect(next.topicsById.get(FIRST_ID)).toBe(next.topics.get('a'));
  });

  for (const [what, topic, partition, leader] of [
    ['the same epoch', 'a', 0, { nodeId: 2, epoch: 5 }],
    ['an earlier epoch', 'a', 0, { nodeId: 2, epoch: 4 }],
    ['no node ID', 'a', 0, { nodeId: -1, epoch: 9 }],
    ['an unknown broker', 'a', 0, { nodeId: 9, epoch: 9 }],
    ['an unknown partition', 'a', 7, { nodeId: 2, epoch: 9 }],
    ['an unknown topic', 'z', 0, { nodeId: 2, epoch: 9 }],
  ] as const)
    it(`is ignored if it has ${what}`, () => {
      expect(imageAfterLeader(one, topic, partition, leader)).toBe(one);
    });
});
