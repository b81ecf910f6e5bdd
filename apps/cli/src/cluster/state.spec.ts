import { expect, it } from '@jest/globals';
import { Admin } from '@trunkline/kafka-client';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import type { Operation } from './operation.js';
import { readClusterState } from './state.js';

const DIRECTORY = 'AAAAAAAAAAAAAAAAAAAAAg';
const voter = { replicaId: 1, replicaDirectoryId: DIRECTORY, logEndOffset: 9n };
const times = { lastFetchTimestamp: 5n, lastCaughtUpTimestamp: 5n };
const quorum = { errorCode: 0, leaderId: 1, leaderEpoch: 1, highWatermark: 9n, observers: [] };
const RESPONSES: Record<string, object> = {
  DescribeQuorum: {
    nodes: [],
    topics: [{ topicName: '__cluster_metadata', partitions: [{ ...quorum, currentVoters: [{ ...voter, ...times }] }] }],
  },
  DescribeCluster: { controllerId: 1, brokers: [{ brokerId: 1, isFenced: false }] },
  Metadata: { topics: [] },
  ListPartitionReassignments: { topics: [] },
};

// A moving partition lists its old and new replicas. If another broker reported that move as done, a plan would keep both.
it('reads the partitions and the moves in progress from the same broker', async () => {
  const reads: string[] = [];
  const send = async (target: { kind: string; nodeId?: number }, { name }: { name: string }) => {
    if (!name.startsWith('Describe')) reads.push(`${name} from ${target.nodeId ?? target.kind}`);
    return { body: { errorCode: 0, ...RESPONSES[name] } };
  };
  const admin = new Admin({ request: send, ports: { clock: nodeClock, random: nodeRandom } } as never);
  await readClusterState({ admin, session: { timeoutMs: 1_000 } } as Operation);
  expect(reads).toEqual(['ListPartitionReassignments from 1', 'Metadata from 1', 'ListPartitionReassignments from 1']);
});
