import { ZERO_UUID } from '@trunkline/kernel';
import { type Decoded, type Metadata, errorCode } from '@trunkline/kafka-protocol';
import type { BrokerNode, ClusterImage, PartitionImage, TopicImage } from './cluster.js';

export type MetadataResponse = Decoded<(typeof Metadata)['response']>;
type TopicResponse = MetadataResponse['topics'][number];

export const EMPTY_IMAGE: ClusterImage = Object.freeze({
  clusterId: undefined,
  controllerId: -1,
  brokers: new Map(),
  topics: new Map(),
  topicsById: new Map(),
});

const UNKNOWN_TOPIC = errorCode('UNKNOWN_TOPIC_OR_PARTITION');
const UNKNOWN_TOPIC_ID = errorCode('UNKNOWN_TOPIC_ID');
const INVALID_TOPIC = errorCode('INVALID_TOPIC_EXCEPTION');
const DELETED_CODES = new Set([UNKNOWN_TOPIC, UNKNOWN_TOPIC_ID, INVALID_TOPIC]);

/**
 * Applies a Metadata response. It replaces the brokers and the topics that it includes; other topics are kept.
 *
 * A partition's leader epoch never decreases (KIP-320). A different topic ID means a different topic.
 */
export function imageAfter(image: ClusterImage, response: MetadataResponse): ClusterImage {
  const brokers = new Map<number, BrokerNode>();
  for (const { nodeId, host, port, rack } of response.brokers)
    brokers.set(nodeId, Object.freeze({ nodeId, host, port, rack: rack ?? undefined }));
  const topics = new Map(image.topics);
  for (const reported of response.topics) {
    if (reported.name === null) continue;
    if (DELETED_CODES.has(reported.errorCode)) topics.delete(reported.name);
    else if (reported.errorCode === 0)
      topics.set(reported.name, topicAfter(topics.get(reported.name), reported, reported.name));
  }
  return imageOf(response.clusterId ?? undefined, response.controllerId, brokers, topics);
}

/** Returns the image without these topics. */
export function imageWithout(image: ClusterImage, names: readonly string[]): ClusterImage {
  if (!names.some((name) => image.topics.has(name))) return image;
  const topics = new Map(image.topics);
  for (const name of names) topics.delete(name);
  return imageOf(image.clusterId, image.controllerId, image.brokers, topics);
}

/** Applies a leader hint from Produce or Fetch (KIP-951). Returns the same image if the hint is not newer. */
export function imageAfterLeader(
  image: ClusterImage,
  topicName: string,
  partition: number,
  leader: { readonly nodeId: number; readonly epoch: number },
  node?: BrokerNode,
): ClusterImage {
  const topic = image.topics.get(topicName);
  const known = topic?.partitions[partition];
  if (topic === undefined || known === undefined || leader.nodeId < 0 || leader.epoch <= known.leaderEpoch)
    return image;
  if (node === undefined && !image.brokers.has(leader.nodeId)) return image;
  const brokers = node === undefined ? image.brokers : new Map(image.brokers).set(node.nodeId, Object.freeze(node));
  const changed = Object.freeze({ ...known, leader: leader.nodeId, leaderEpoch: leader.epoch });
  const partitions = Object.freeze(topic.partitions.with(partition, changed));
  const topics = new Map(image.topics).set(topicName, Object.freeze({ ...topic, partitions }));
  return imageOf(image.clusterId, image.controllerId, brokers, topics);
}

/** The brokers that have lost the leadership of a partition, or have left the cluster. */
export function deposedBetween(before: ClusterImage, after: ClusterImage): Set<number> {
  const deposed = new Set([...before.brokers.keys()].filter((nodeId) => !after.brokers.has(nodeId)));
  for (const [name, topic] of after.topics) {
    const old = before.topics.get(name);
    if (old === undefined || old === topic) continue;
    for (const { partition, leader } of old.partitions)
      if (leader >= 0 && topic.partitions[partition]?.leader !== leader) deposed.add(leader);
  }
  return deposed;
}

function imageOf(
  clusterId: string | undefined,
  controllerId: number,
  brokers: ReadonlyMap<number, BrokerNode>,
  topics: ReadonlyMap<string, TopicImage>,
): ClusterImage {
  const topicsById = new Map<TopicImage['topicId'], TopicImage>();
  for (const topic of topics.values()) if (topic.topicId !== ZERO_UUID) topicsById.set(topic.topicId, topic);
  return Object.freeze({ clusterId, controllerId, brokers, topics, topicsById });
}

function topicAfter(known: TopicImage | undefined, reported: TopicResponse, name: string): TopicImage {
  const before = known !== undefined && isSame(known, reported) ? known.partitions : [];
  const partitions: PartitionImage[] = [];
  for (const next of reported.partitions.toSorted((left, right) => left.partitionIndex - right.partitionIndex)) {
    const { partitionIndex: partition, leaderId: leader, leaderEpoch, replicaNodes: replicas, isrNodes: isr } = next;
    // The array is indexed by partition, so duplicates and partitions after a gap are skipped.
    if (partition !== partitions.length) continue;
    const old = before[partition];
    const isOlder = old !== undefined && leaderEpoch >= 0 && leaderEpoch < old.leaderEpoch;
    partitions.push(isOlder ? old : Object.freeze({ partition, leader, leaderEpoch, replicas, isr }));
  }
  return Object.freeze({
    name,
    topicId: reported.topicId,
    isInternal: reported.isInternal,
    partitions: Object.freeze(partitions),
  });
}

function isSame(known: TopicImage, reported: TopicResponse): boolean {
  return known.topicId === reported.topicId || known.topicId === ZERO_UUID || reported.topicId === ZERO_UUID;
}
