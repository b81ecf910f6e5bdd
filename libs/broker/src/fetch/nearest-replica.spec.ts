import { expect, it } from '@jest/globals';
import { nodeId, offset, type Uuid } from '@trunkline/kernel';
import type { BrokerImage } from '@trunkline/broker-metadata';
import { LeaderReplication } from '../replica/leader-replication.js';
import { nearestReplica } from './nearest-replica.js';

const LEADER = nodeId(1);
const IDS = [1, 2, 3, 4, 5].map(nodeId);
/** All brokers except the leader are in the consumer's rack. */
const brokers = (fenced: readonly number[] = []): Map<BrokerImage['id'], BrokerImage> =>
  new Map(
    IDS.map((id) => [
      id,
      {
        id,
        epoch: 1n,
        incarnationId: 'abcdefghijklmnopqrstuv' as Uuid,
        endPoints: [],
        features: [],
        rack: id === LEADER ? 'far' : 'near',
        fenced: fenced.includes(id),
        inControlledShutdown: false,
        logDirs: [],
      },
    ]),
  );

/** Followers that have fetched up to these offsets; the last one is not in sync. */
function partition(ends: readonly number[]) {
  const isr = IDS.slice(0, -1);
  const context = { nodeId: LEADER, lagMaxMs: 1000, brokerEpoch: () => 1n, eligibleEpoch: () => undefined };
  const state = { leaderEpoch: 1, partitionEpoch: 0, replicas: IDS, isr };
  const start = { epochStart: offset(0), highWatermark: offset(0), ownEnd: offset(10), minIsr: 1, nowMs: 0 };
  const replication = new LeaderReplication(context, state, start);
  for (const [at, end] of ends.entries()) {
    const position = { replica: nodeId(at + 2), endOffset: offset(end), startOffset: offset(2), brokerEpoch: 1n };
    replication.fetched(position, 0, offset(0));
  }
  return { replication, isr, leader: LEADER };
}

it('picks the most advanced replica in the rack that is in sync, unfenced and has the offset (KIP-392)', () => {
  const of = partition([6, 8, 4, 10]);
  const pick = (at: number, rack = 'near', fenced: readonly number[] = []) =>
    nearestReplica({ brokers: brokers(fenced) }, rack, of, offset(at));
  expect(pick(3)).toBe(3); // Not 5, which has more and is not in sync.
  expect(pick(3, 'near', [3])).toBe(2);
  expect(pick(7, 'near', [3])).toBeUndefined(); // The others do not have the offset yet.
  expect(pick(1)).toBeUndefined(); // They have already deleted this offset.
  expect(pick(3, 'far')).toBeUndefined();
  expect(pick(3, 'elsewhere')).toBeUndefined();
});
