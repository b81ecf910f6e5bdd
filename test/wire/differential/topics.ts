import { type Uuid, ZERO_UUID } from '@trunkline/kernel';
import { CreateTopics, DescribeGroups, FindCoordinator, ListOffsets, Metadata } from '@trunkline/kafka-protocol';
import { type RawClient, until } from '@trunkline/test-support';
import type { Conversation } from './conversation.js';

/** A topic on the broker under test. */
export interface Topic {
  readonly name: string;
  readonly id: Uuid;
}

export interface TopicOptions {
  readonly partitions?: number;
  readonly configs?: Readonly<Record<string, string>>;
}

/** A topic that no broker has. */
export const NO_TOPIC: Topic = { name: 'no-such-topic', id: 'BBBBBBBBBBBBBBBBBBBBBA' as Uuid };

/** Creates a topic and waits until it is usable. Apache Kafka responds before that, so nothing here is recorded. */
export async function createTopic(
  conversation: Conversation,
  client: RawClient,
  base: string,
  options: TopicOptions = {},
): Promise<Topic> {
  const name = conversation.name(base);
  const configs = Object.entries(options.configs ?? {}).map(([key, value]) => ({ name: key, value }));
  const topic = { name, numPartitions: options.partitions ?? 1, replicationFactor: 1, assignments: [], configs };
  const response = await client.send(CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
  const [created] = response.topics;
  if (created === undefined || created.errorCode !== 0) {
    throw new Error(`creating ${name} failed: ${created?.errorCode} ${created?.errorMessage}`);
  }
  // A just-deleted topic with this name may still be in the metadata and would appear usable.
  await until(`${name} has its id`, async () => {
    const request = { topics: [{ name, topicId: ZERO_UUID }], allowAutoTopicCreation: false };
    const { topics } = await client.send(Metadata, 12, request);
    return topics[0]?.topicId === created.topicId;
  });
  await waitUntilUsable(client, name);
  return { name, id: created.topicId };
}

/** Waits until the topic has at least `minPartitions` partitions and each has a leader that responds. */
export async function waitUntilUsable(client: RawClient, name: string, minPartitions = 1): Promise<void> {
  await until(`${name} is usable`, async () => {
    const request = { topics: [{ name, topicId: ZERO_UUID }], allowAutoTopicCreation: false };
    const { topics } = await client.send(Metadata, 9, request);
    const partitions = topics[0]?.partitions ?? [];
    if (partitions.length < minPartitions || partitions.some(({ leaderId }) => leaderId < 0)) return false;
    const offsets = await client.send(ListOffsets, 1, {
      replicaId: -1,
      topics: [{ name, partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, timestamp: -1n })) }],
    });
    return offsets.topics[0]?.partitions.every(({ errorCode }) => errorCode === 0);
  });
}

/** Waits until the topic no longer exists. */
export async function waitUntilDeleted(client: RawClient, name: string): Promise<void> {
  await until(`${name} no longer exists`, async () => {
    const request = { topics: [{ name, topicId: ZERO_UUID }], allowAutoTopicCreation: false };
    const { topics } = await client.send(Metadata, 9, request);
    return topics[0]?.errorCode === 3;
  });
}

/** Returns an unused group id once its coordinator responds. Apache Kafka creates the offsets topic lazily. */
export async function createGroup(conversation: Conversation, client: RawClient, base: string): Promise<string> {
  const groupId = conversation.name(base);
  await waitForCoordinator(client, groupId);
  return groupId;
}

/** Waits until the group's coordinator responds. */
export async function waitForCoordinator(client: RawClient, groupId: string): Promise<void> {
  await until(`the coordinator of ${groupId}`, async () => {
    const found = await client.send(FindCoordinator, 2, { key: groupId, keyType: 0 });
    if (found.errorCode !== 0) return false;
    const described = await client.send(DescribeGroups, 0, { groups: [groupId] });
    return described.groups[0]?.errorCode === 0;
  });
}
