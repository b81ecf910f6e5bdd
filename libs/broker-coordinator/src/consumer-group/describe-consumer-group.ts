import type { TopicCatalog } from '../group/group-environment.js';
import type { AssignorName } from './consumer-group-config.js';
import type { ConsumerGroup, ConsumerGroupState } from './consumer-group.js';
import type { MemberMetadata } from './consumer-records.js';
import { type AnyPartitions, type TopicPartitions, toList, union } from './partitions.js';
import { preferredAssignor } from './target-assignment.js';

/** A group for ConsumerGroupDescribe. */
export interface DescribedConsumerGroup {
  readonly state: ConsumerGroupState;
  readonly groupEpoch: number;
  readonly assignmentEpoch: number;
  readonly assignor: AssignorName;
  readonly members: readonly DescribedConsumer[];
}

export interface DescribedConsumer extends MemberMetadata {
  readonly memberId: string;
  readonly memberEpoch: number;
  /** What it owns, including partitions that it is revoking. */
  readonly assignment: readonly NamedPartitions[];
  readonly target: readonly NamedPartitions[];
}

export interface NamedPartitions extends TopicPartitions {
  readonly topicName: string;
}

/** Deleted topics are left out of the assignments. */
export function describeConsumerGroup(
  group: ConsumerGroup,
  topics: TopicCatalog,
  assignors: readonly AssignorName[],
): DescribedConsumerGroup {
  const named = (partitions: AnyPartitions): readonly NamedPartitions[] =>
    toList(partitions).flatMap((each) => {
      const topicName = topics.byId(each.topicId)?.name;
      return topicName === undefined ? [] : [{ ...each, topicName }];
    });
  return {
    state: group.state,
    groupEpoch: group.current.epoch,
    assignmentEpoch: group.target.epoch,
    assignor: preferredAssignor(group, assignors),
    members: Array.from(group.members(), ([memberId, member]) => {
      const { epoch, assigned, revoking } = group.assignmentOf(memberId);
      const target = named(group.targetOf(memberId));
      return { ...member, memberId, memberEpoch: epoch, assignment: named(union(assigned, revoking)), target };
    }),
  };
}
