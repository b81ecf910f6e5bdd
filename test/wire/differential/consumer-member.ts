import {
  ConsumerGroupDescribe,
  ConsumerGroupHeartbeat,
  type Encodable,
  OffsetCommit,
  OffsetFetch,
} from '@trunkline/kafka-protocol';
import type { RawClient } from '@trunkline/test-support';
import type { Conversation } from './conversation.js';
import { type Topic, createGroup, createTopic } from './topics.js';

export type HeartbeatFields = Partial<Encodable<(typeof ConsumerGroupHeartbeat)['request']>>;

/** A group that uses the consumer protocol, and a topic with four partitions for it. */
export class ConsumerGroup {
  private constructor(
    readonly conversation: Conversation,
    readonly client: RawClient,
    readonly groupId: string,
    readonly topic: Topic,
  ) {}

  static async create(conversation: Conversation, base: string): Promise<ConsumerGroup> {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, `kip848-${base}`, { partitions: 4 });
    // Apache Kafka tells its coordinators of a topic after that is usable, but before it applies the next change.
    await createTopic(conversation, client, `kip848-${base}-barrier`);
    return new ConsumerGroup(conversation, client, await createGroup(conversation, client, `kip848-${base}`), topic);
  }

  member(memberId: string, instanceId: string | null = null): ConsumerMember {
    return new ConsumerMember(this, memberId, instanceId);
  }

  async describe(label: string, version = 1): Promise<void> {
    const request = { groupIds: [this.groupId], includeAuthorizedOperations: false };
    await this.conversation.send(this.client, label, ConsumerGroupDescribe, version, request, {
      unordered: ['members', 'partitions'],
    });
  }

  async commit(label: string, memberId: string, epoch: number, partitionIndex = 0, version = 9): Promise<void> {
    await this.conversation.send(this.client, label, OffsetCommit, version, {
      groupId: this.groupId,
      memberId,
      generationIdOrMemberEpoch: epoch,
      topics: [{ name: this.topic.name, partitions: [{ partitionIndex, committedOffset: 7n, committedMetadata: '' }] }],
    });
  }

  async fetch(label: string, memberId: string | null, memberEpoch: number): Promise<void> {
    const topics = [{ name: this.topic.name, partitionIndexes: [0] }];
    await this.conversation.send(this.client, label, OffsetFetch, 9, {
      groups: [{ groupId: this.groupId, memberId, memberEpoch, topics }],
    });
  }
}

/** It asks for the range assignor, whose result does not depend on the broker. */
export class ConsumerMember {
  epoch = 0;
  /** The last assignment that it received. */
  assigned: HeartbeatFields['topicPartitions'] = [];

  constructor(
    private readonly group: ConsumerGroup,
    public memberId: string,
    private readonly instanceId: string | null,
  ) {}

  /** The fields that a member sends when it joins, or after a lost response. */
  get allFields(): HeartbeatFields {
    const subscribedTopicNames = [this.group.topic.name];
    return {
      rebalanceTimeoutMs: 30_000,
      subscribedTopicNames,
      serverAssignor: 'range',
      topicPartitions: this.assigned,
    };
  }

  join(fields: HeartbeatFields = {}, version = 1): Promise<void> {
    return this.send('joins', { ...this.allFields, memberEpoch: 0, topicPartitions: [], ...fields }, version);
  }

  /** Reports that it owns exactly its last assignment. */
  acknowledge(): Promise<void> {
    return this.send('acknowledges', { topicPartitions: this.assigned });
  }

  async send(label = 'heartbeats', fields: HeartbeatFields = {}, version = 1): Promise<void> {
    const { conversation, client, groupId } = this.group;
    const { memberId, instanceId } = this;
    const request = { groupId, memberId, memberEpoch: this.epoch, instanceId, ...fields };
    const step = `${version === 0 ? 'a member' : memberId} ${label}`;
    const response = await conversation.send(client, step, ConsumerGroupHeartbeat, version, request, {
      unordered: ['partitions'],
    });
    if (response?.errorCode !== 0) return;
    this.memberId = response.memberId ?? memberId;
    this.epoch = response.memberEpoch;
    this.assigned = response.assignment?.topicPartitions ?? this.assigned;
  }
}
