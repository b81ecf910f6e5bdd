import { expect, it } from '@jest/globals';
import { type NodeId, ZERO_UUID, nodeId } from '@trunkline/kernel';
import { LEADER_RECOVERY_STATES, type PartitionImage, type TopicImage } from '@trunkline/broker-metadata';
import { MetadataEvents } from './metadata-events.js';

const ids = (...of: number[]): NodeId[] => of.map(nodeId);

const HEALTHY: PartitionImage = {
  index: 0,
  replicas: ids(1, 2, 3),
  isr: ids(1, 2, 3),
  removingReplicas: [],
  addingReplicas: [],
  leader: nodeId(1),
  leaderRecoveryState: LEADER_RECOVERY_STATES.recovered,
  leaderEpoch: 0,
  partitionEpoch: 0,
  directories: [],
  elr: [],
  lastKnownElr: [],
};

/** The counters of node 1 after a partition goes through these states. */
function counted(...steps: readonly Partial<PartitionImage>[]): string {
  const events = new MetadataEvents(nodeId(1));
  const topic = (partition: PartitionImage): TopicImage => ({ name: 't', id: ZERO_UUID, partitions: [partition] });
  let was = HEALTHY;
  for (const step of steps) {
    const is = { ...was, ...step };
    events.apply({ changedTopics: [{ before: topic(was), after: topic(is), partitions: [0] }] });
    was = is;
  }
  return `${events.isrShrinks} shrinks, ${events.isrExpands} expands, ${events.uncleanElections} unclean`;
}

it('counts ISR shrinks and expansions on the leader only', () => {
  expect(counted({ isr: ids(1, 2) }, { isr: ids(1) }, { isr: ids(1, 2, 3) })).toBe('2 shrinks, 1 expands, 0 unclean');
  expect(counted({ leader: nodeId(2), isr: ids(2, 3) }, { isr: ids(2) })).toBe('0 shrinks, 0 expands, 0 unclean');
});

it('does not count a replica that a reassignment removes', () => {
  expect(counted({ replicas: ids(1, 2), isr: ids(1, 2) })).toBe('0 shrinks, 0 expands, 0 unclean');
});

it('counts an unclean election once', () => {
  const { recovering } = LEADER_RECOVERY_STATES;
  const alone = { isr: ids(2), leader: nodeId(2) };
  const lost = { leader: nodeId(-1) };
  const unclean = { isr: ids(3), leader: nodeId(3), leaderRecoveryState: recovering };
  expect(counted(alone, lost, unclean, { isr: ids(3, 2) })).toBe('0 shrinks, 0 expands, 1 unclean');
  expect(counted({ ...alone, elr: ids(3) }, lost, { ...unclean, leaderRecoveryState: 0 })).toMatch('0 unclean');
});
