import { type Clock, type NodeId, type Timer, type Uuid } from '@trunkline/kernel';
import type { LogIdentity } from '@trunkline/log';
import type { MetadataDelta, MetadataImage, PartitionImage, TopicImage } from '@trunkline/metadata';
import { AssignReplicasToDirs } from '@trunkline/protocol';
import type { ControllerChannel } from '../peers/controller-channel.js';
import type { Asked } from '../peers/peers.js';

export interface DirectoryAssignmentsOptions {
  readonly nodeId: NodeId;
  readonly clock: Clock;
  readonly controller: ControllerChannel;
  /** Of this uptime. */
  readonly brokerEpoch: () => bigint;
  /** In which directory a replica is; undefined: it is not here. */
  readonly directoryOf: (identity: LogIdentity) => Uuid | undefined;
}

/** The directory of one replica. */
export interface Assignment {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  readonly directory: Uuid;
}

/** Kafka's limit of one request is a little above. */
export const ASSIGNMENTS_MAX = 2000;
const ANSWER_MS_MAX = 5000;
/** After an answer that settles nothing. */
const REST_MS = 100;

/**
 * Tells the controller in which directories this node's replicas are, until it knows (KIP-858): else it could not tell
 * which of them a failed directory takes away. All that there are in one request, one request at a time. One whose
 * directory failed before the controller knew of it is told all the same, and leaves the ISR by that.
 */
export class DirectoryAssignments {
  readonly #waiting = new Map<string, Assignment>();
  #isAsking = false;
  #begun = false;
  #resting: Timer | undefined;
  #closed = false;

  constructor(private readonly options: DirectoryAssignmentsOptions) {}

  /** Nothing is told before this: the broker has to be registered. */
  begin(): void {
    this.#begun = true;
    this.#next();
  }

  /** A replica is in that directory now. */
  placed({ topicId, partition }: LogIdentity, directory: Uuid): void {
    this.#waiting.set(`${topicId} ${partition}`, { topicId, partitionIndex: partition, directory });
    this.#next();
  }

  /** Compares what the metadata says with what is. */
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
    this.#resting?.cancel();
  }

  #compare({ name: topic, id: topicId }: TopicImage, partitions: readonly PartitionImage[]): void {
    for (const { index, replicas, directories } of partitions) {
      const identity = { topic, topicId, partition: index };
      const place = replicas.indexOf(this.options.nodeId);
      const directory = place === -1 ? undefined : this.options.directoryOf(identity);
      if (directory === undefined || directory === directories[place]) this.#waiting.delete(`${topicId} ${index}`);
      else this.placed(identity, directory);
    }
  }

  /** What comes in one turn goes together. */
  #next(): void {
    if (this.#isAsking || this.#resting !== undefined || this.#closed || !this.#begun || this.#waiting.size === 0)
      return;
    this.#isAsking = true;
    queueMicrotask(() => void this.#ask());
  }

  async #ask(): Promise<void> {
    const sent = [...this.#waiting].slice(0, ASSIGNMENTS_MAX);
    const { controller, nodeId: brokerId, brokerEpoch, clock } = this.options;
    const request = { brokerId, brokerEpoch: brokerEpoch(), directories: directoriesOf(sent.map(([, told]) => told)) };
    let isHeard = sent.length === 0;
    try {
      if (!isHeard) isHeard = (await controller.ask(AssignReplicasToDirs, request, ANSWER_MS_MAX)).errorCode === 0;
    } catch {
      // Not heard, or heard and not answered: told again it changes nothing.
    }
    // What is refused for one replica (its topic is gone, it was moved away) is refused for good.
    if (isHeard) for (const [key, told] of sent) if (this.#waiting.get(key) === told) this.#waiting.delete(key);
    this.#isAsking = false;
    if (isHeard || this.#closed) return this.#next();
    this.#resting = clock.after(REST_MS, () => {
      this.#resting = undefined;
      this.#next();
    });
  }
}

/** Groups assignments as AssignReplicasToDirs lists them. */
export function directoriesOf(assignments: readonly Assignment[]): Asked<typeof AssignReplicasToDirs>['directories'] {
  const directories = new Map<Uuid, Map<Uuid, { partitionIndex: number }[]>>();
  for (const { directory, topicId, partitionIndex } of assignments) {
    const topics = directories.get(directory) ?? new Map<Uuid, { partitionIndex: number }[]>();
    const partitions = topics.get(topicId) ?? [];
    partitions.push({ partitionIndex });
    directories.set(directory, topics.set(topicId, partitions));
  }
  return [...directories].map(([id, topics]) => ({
    id,
    topics: [...topics].map(([topicId, partitions]) => ({ topicId, partitions })),
  }));
}
