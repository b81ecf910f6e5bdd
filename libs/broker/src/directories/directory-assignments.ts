import { type Clock, type NodeId, type Timer, type Uuid } from '@trunkline/kernel';
import type { LogIdentity } from '@trunkline/broker-log';
import type { MetadataDelta, MetadataImage, PartitionImage, TopicImage } from '@trunkline/broker-metadata';
import { AssignReplicasToDirs } from '@trunkline/kafka-protocol';
import type { ControllerChannel } from '../peers/controller-channel.js';
import type { PeerRequest } from '../peers/peers.js';

export interface DirectoryAssignmentsOptions {
  readonly nodeId: NodeId;
  readonly clock: Clock;
  readonly controller: ControllerChannel;
  /** The epoch of this run of the broker. */
  readonly brokerEpoch: () => bigint;
  /** The directory that holds a replica, or undefined if this node does not host it. */
  readonly directoryOf: (identity: LogIdentity) => Uuid | undefined;
}

/** The directory of one replica. */
export interface Assignment {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  readonly directory: Uuid;
}

/** Slightly below Kafka's limit for one request. */
export const ASSIGNMENTS_MAX = 2000;
const REQUEST_TIMEOUT_MS = 5000;
/** The delay before a failed request is retried. */
const RETRY_MS = 100;

/**
 * Reports to the controller which directory holds each replica of this node, retrying until it succeeds (KIP-858). The
 * controller needs this to know which replicas a failed directory takes offline. Pending assignments are batched, with
 * one request in flight. A replica whose directory failed before it was reported is still reported, which removes it
 * from the ISR.
 */
export class DirectoryAssignments {
  readonly #waiting = new Map<string, Assignment>();
  #isInFlight = false;
  #started = false;
  #retryTimer: Timer | undefined;
  #closed = false;

  constructor(private readonly options: DirectoryAssignmentsOptions) {}

  /** Starts reporting. Call it once the broker is registered. */
  start(): void {
    this.#started = true;
    this.#next();
  }

  /** Records that a replica is now in `directory`. */
  placed({ topicId, partition }: LogIdentity, directory: Uuid): void {
    this.#waiting.set(`${topicId} ${partition}`, { topicId, partitionIndex: partition, directory });
    this.#next();
  }

  /** Queues a report for each replica whose actual directory differs from the metadata. */
  compare({ createdTopics, changedTopics, deletedTopics }: MetadataDelta, image: MetadataImage): void {
    for (const topic of createdTopics) this.#compare(topic, topic.partitions);
    for (const { after, partitions } of changedTopics) {
      this.#compare(
        after,
        partitions.map((index) => after.partitions[index]!),
      );
    }
    if (deletedTopics.length === 0) return;
    for (const [key, { topicId }] of this.#waiting) {
      if (image.topics.byId(topicId) === undefined) this.#waiting.delete(key);
    }
  }

  close(): void {
    this.#closed = true;
    this.#retryTimer?.cancel();
  }

  #compare({ name: topic, id: topicId }: TopicImage, partitions: readonly PartitionImage[]): void {
    for (const { index, replicas, directories } of partitions) {
      const identity = { topic, topicId, partition: index };
      const position = replicas.indexOf(this.options.nodeId);
      const directory = position === -1 ? undefined : this.options.directoryOf(identity);
      if (directory === undefined || directory === directories[position]) this.#waiting.delete(`${topicId} ${index}`);
      else this.placed(identity, directory);
    }
  }

  /** Assignments from the same tick are sent in one request. */
  #next(): void {
    if (
      this.#isInFlight ||
      this.#retryTimer !== undefined ||
      this.#closed ||
      !this.#started ||
      this.#waiting.size === 0
    )
      return;
    this.#isInFlight = true;
    queueMicrotask(() => void this.#send());
  }

  async #send(): Promise<void> {
    const sent = [...this.#waiting].slice(0, ASSIGNMENTS_MAX);
    const { controller, nodeId: brokerId, brokerEpoch, clock } = this.options;
    const request = {
      brokerId,
      brokerEpoch: brokerEpoch(),
      directories: directoriesOf(sent.map(([, assignment]) => assignment)),
    };
    let isAccepted = sent.length === 0;
    try {
      if (!isAccepted)
        isAccepted = (await controller.request(AssignReplicasToDirs, request, REQUEST_TIMEOUT_MS)).errorCode === 0;
    } catch {
      // The request may or may not have been applied. Repeating it is harmless.
    }
    // A per-replica error (topic deleted, replica reassigned) is permanent, so it is not retried.
    if (isAccepted)
      for (const [key, assignment] of sent) if (this.#waiting.get(key) === assignment) this.#waiting.delete(key);
    this.#isInFlight = false;
    if (isAccepted || this.#closed) return this.#next();
    this.#retryTimer = clock.after(RETRY_MS, () => {
      this.#retryTimer = undefined;
      this.#next();
    });
  }
}

/** Groups assignments as AssignReplicasToDirs lists them. */
export function directoriesOf(
  assignments: readonly Assignment[],
): PeerRequest<typeof AssignReplicasToDirs>['directories'] {
  const directories = new Map<Uuid, Map<Uuid, { partitionIndex: number }[]>>();
  for (const { directory, topicId, partitionIndex } of assignments) {
    directories.getOrInsert(directory, new Map()).getOrInsert(topicId, []).push({ partitionIndex });
  }
  return [...directories].map(([id, topics]) => ({
    id,
    topics: [...topics].map(([topicId, partitions]) => ({ topicId, partitions })),
  }));
}
