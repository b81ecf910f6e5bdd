import { asError, type Clock, type Disk, type Logger, type NodeId, type Timer, type Uuid } from '@trunkline/kernel';
import { readUnsyncedMarker, writeUnsyncedMarker } from '@trunkline/broker-log';
import {
  CONFIG_RESOURCE_TYPES,
  type MetadataDelta,
  type MetadataImage,
  type StaticBrokerConfig,
  topicConfigOf,
  type TopicImage,
} from '@trunkline/broker-metadata';
import type { Partition } from './partition.js';
import type { ReplicaManager } from './replica-manager.js';

const RETRY_MS = 1_000;

export interface UnsyncedTopicsOptions {
  readonly nodeId: NodeId;
  readonly statics: StaticBrokerConfig;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly replicas: Pick<ReplicaManager, 'image' | 'partitionById' | 'refreshConfigs'>;
  /** The online data directories. Each stores the complete list, because replicas move between them. */
  readonly dirs: () => readonly string[];
}

/**
 * The topics whose local replicas may lack records that they have acknowledged, and therefore prove nothing in an
 * election. A topic's replicas sync, whatever its `flush` mode, until it is durably stored here. It is removed only when
 * it syncs again and each of its local replicas is in the ISR and flushed, however many restarts that takes.
 */
export class UnsyncedTopics {
  readonly #marked = new Set<Uuid>();
  /** The marked topics that sync again. The value identifies one such period. */
  readonly #recovering = new Map<Uuid, { isFlushing: boolean }>();
  /** The topics that the file of every directory lists, also after a power failure. */
  #stored: ReadonlySet<Uuid> = new Set();
  #retry: Timer | undefined;
  #marksAll = false;
  #isDirty = false;
  #isRegistered = false;
  #isClosed = false;
  #writing = Promise.resolve();

  constructor(private readonly options: UnsyncedTopicsOptions) {}

  async load(): Promise<void> {
    for (const dir of this.options.dirs()) {
      const stored = await readUnsyncedMarker(this.options.disk, dir);
      if (stored === 'all') this.#marksAll = true;
      else for (const id of stored) this.#recovering.set(id, { isFlushing: false });
    }
    for (const id of this.#recovering.keys()) this.#marked.add(id);
    this.#isDirty = this.#marked.size > 0; // A directory may be new, or may have missed a write.
  }

  has(topicId: Uuid): boolean {
    return this.#marked.has(topicId);
  }

  /** Whether the topic's replicas may acknowledge records before they are synced. */
  maySkipSync(topicId: Uuid): boolean {
    return this.#stored.has(topicId);
  }

  /** Call before the replicas apply the change. */
  async mark(delta: MetadataDelta, image: MetadataImage): Promise<void> {
    for (const { id, name } of reconfiguredTopics(delta, image)) {
      const syncs = topicConfigOf(image, this.options.statics, name).flush === 'group-commit';
      if ((!syncs || this.#marksAll) && !this.#marked.has(id)) {
        this.#marked.add(id);
        this.#isDirty = true;
      }
      if (syncs && this.#marked.has(id)) this.#recovering.set(id, { isFlushing: false });
      else this.#recovering.delete(id);
    }
    this.#marksAll = false;
    for (const { id } of delta.deletedTopics) if (this.#marked.has(id)) this.#unmark(id);
    if (this.#isDirty) await this.#store();
  }

  /** Call once the metadata includes this run's registration. Earlier ISRs may predate a crash. */
  onRegistered(): void {
    this.#isRegistered = true;
    this.unmarkRecovered();
  }

  /** Call after the replicas have applied a change. The flushes run in the background. */
  unmarkRecovered(): void {
    if (!this.#isRegistered) return;
    for (const [id, period] of this.#recovering) {
      const partitions = period.isFlushing ? undefined : this.#replicasIfInSync(id);
      if (partitions === undefined) continue;
      period.isFlushing = true;
      Promise.all(partitions.map(async ({ log }) => log.flush())).then(
        async () => {
          if (this.#recovering.get(id) !== period) return;
          this.#unmark(id);
          await this.#store();
        },
        () => (period.isFlushing = false), // The log has failed or closed, and reports that itself.
      );
    }
  }

  /** Resolves when nothing is being written. */
  close(): Promise<void> {
    this.#isClosed = true;
    this.#retry?.cancel();
    return this.#writing;
  }

  #unmark(topicId: Uuid): void {
    this.#marked.delete(topicId);
    this.#recovering.delete(topicId);
    this.#isDirty = true;
  }

  #replicasIfInSync(topicId: Uuid): readonly Partition[] | undefined {
    const { nodeId, replicas } = this.options;
    const inSync: Partition[] = [];
    for (const { index, leader, isr, replicas: assigned } of replicas.image?.topics.byId(topicId)?.partitions ?? []) {
      if (!assigned.includes(nodeId)) continue;
      const partition = replicas.partitionById(topicId, index);
      if (partition === undefined || leader < 0 || !isr.includes(nodeId)) return undefined;
      inSync.push(partition);
    }
    return inSync;
  }

  /** Never rejects, because a full disk must not block the metadata. A failed write is retried. */
  #store(): Promise<void> {
    this.#writing = this.#writing.then(() => (this.#isDirty && !this.#isClosed ? this.#write() : undefined));
    return this.#writing;
  }

  async #write(): Promise<void> {
    const { disk, clock, logger, dirs, replicas } = this.options;
    const isRetry = this.#retry !== undefined;
    this.#retry?.cancel();
    this.#retry = undefined;
    this.#isDirty = false;
    const topicIds = [...this.#marked];
    // Until the write succeeds, a file may have either its old or its new content.
    this.#stored = new Set(topicIds.filter((id) => this.#stored.has(id)));
    let isWritten = true;
    for (const dir of dirs()) {
      await writeUnsyncedMarker(disk, dir, topicIds).catch((reason: unknown) => {
        isWritten = false;
        if (isRetry) return;
        const message = 'cannot store the list of unsynced topics; new ones use flush=group-commit until it is stored';
        logger.error(message, { dir, why: asError(reason).message });
      });
    }
    if (isWritten) {
      const added = topicIds.filter((id) => !this.#stored.has(id));
      this.#stored = new Set(topicIds);
      if (!isRetry || this.#isClosed) return;
      logger.info('the list of unsynced topics is stored again');
      replicas.refreshConfigs(added);
    } else if (!this.#isClosed) {
      this.#isDirty = true;
      this.#retry = clock.after(RETRY_MS, () => void this.#store());
    }
  }
}

/** The topics whose flush mode may have changed. The first delta creates every topic. */
function reconfiguredTopics({ changedConfigs, createdTopics }: MetadataDelta, image: MetadataImage): Set<TopicImage> {
  if (changedConfigs.some(({ type }) => type === CONFIG_RESOURCE_TYPES.broker)) return new Set(image.topics);
  const changed = changedConfigs.filter(({ type }) => type === CONFIG_RESOURCE_TYPES.topic);
  return new Set([...createdTopics, ...changed.flatMap(({ name }) => image.topics.byName(name) ?? [])]);
}
