import {
  ApiError,
  InvariantViolated,
  SerialQueue,
  asError,
  invariant,
  type Decision,
  type Offset,
  type Uuid,
} from '@trunkline/kernel';
import { Controller, type ControllerOptions } from './controller/controller.js';
import type { MetadataDelta } from './image/delta.js';
import { imageDifference } from './image/image-difference.js';
import { emptyImage, stepImage, fullDelta, type LoadedImage } from './image/image-loader.js';
import type { MetadataImage } from './image/image.js';
import type { ControllerRole, MetadataLog } from './storage/metadata-log.js';
import type { MetadataRecord } from './records.js';
import { recordsOf } from './storage/snapshot.js';
import { TopicHistory } from './topic-history.js';

/** Applies each new image before any change in it is acknowledged. It must not reject: see {@link MetadataManager}. */
export type MetadataListener = (delta: MetadataDelta, image: MetadataImage) => Promise<void> | void;

/** Observes each image once it has become {@link MetadataManager.image}. It must be quick and must not throw. */
export type ImageWatcher = (image: MetadataImage) => void;

/** Observes the leadership of the metadata log. It must not throw. */
export type RoleListener = (role: ControllerRole) => void;

/**
 * Reads the controller's state and returns the records and the response. It is synchronous, and may throw an ApiError.
 */
export type Decide<Response> = (controller: Controller) => Decision<MetadataRecord, Response>;

export interface MetadataManagerOptions extends ControllerOptions {
  readonly log: MetadataLog;
  /** In Kafka's text form; see `metaProperties`. */
  readonly clusterId: string;
  /** The maximum number of pending submits. Further ones are rejected with THROTTLING_QUOTA_EXCEEDED. Default: 1000. */
  readonly waitingMax?: number;
  /** Bytes of records after which a snapshot is written: metadata.log.max.record.bytes.between.snapshots. */
  readonly bytesBetweenSnapshots?: number;
  /** Delays all listener calls until {@link MetadataManager.release}, so that a node does not act on old records. */
  readonly isHeld?: boolean;
}

interface Decided {
  readonly waiting: Waiting;
  readonly response: unknown;
}

interface Waiting {
  readonly decide: Decide<unknown>;
  readonly resolve: (response: unknown) => void;
  readonly reject: (reason: unknown) => void;
}

const WAITING_MAX = 1000;
/** The capacity of the two serial queues. */
const QUEUE_CAPACITY = 100;
const BYTES_BETWEEN_SNAPSHOTS = 20 * 1024 * 1024;
/** Decisions are added to a batch until it has this many records. A single decision may be larger. */
const BATCH_RECORDS_MAX = 10_000;

/**
 * Owns the cluster's metadata. It makes decisions one at a time, appends their records, applies them once they are
 * committed, and publishes the resulting image.
 *
 * A submit resolves when its records are on disk **and** every listener has applied the new image, so a topic is usable
 * as soon as its creation is acknowledged. Queued submits share one sync.
 *
 * A listener must handle the failure of a single partition itself. If it rejects, the image no longer matches the
 * broker's state, so the manager rejects all further changes and calls `onFailed` once.
 */
export class MetadataManager {
  readonly #options: MetadataManagerOptions;
  readonly #listeners: MetadataListener[] = [];
  /** Runs the batches of submits, one at a time. */
  readonly #submitQueue = new SerialQueue('metadata', QUEUE_CAPACITY);
  /** Runs image updates and subscriptions. It is separate because a batch of submits waits for its own image. */
  readonly #imageQueue = new SerialQueue('metadata image', QUEUE_CAPACITY);
  readonly #topicHistory = new TopicHistory();
  #controller: Controller;
  #image: LoadedImage;
  #waiting: Waiting[] = [];
  #scheduled = false;
  #failed: Error | undefined;
  #closed = false;
  /** One of this node's batches is in flight. The controller has already replayed its records. */
  #inFlight = false;
  #isHeld: boolean;
  #role: ControllerRole;
  readonly #roleListeners: RoleListener[] = [];
  readonly #imageWatchers: ImageWatcher[] = [];
  /** Called once, when the metadata can no longer be changed. */
  onFailed: ((reason: Error) => void) | undefined;

  private constructor(options: MetadataManagerOptions) {
    this.#options = options;
    this.#controller = new Controller(options);
    this.#image = emptyImage(options.clusterId);
    this.#isHeld = options.isHeld ?? false;
    this.#role = { leaderId: options.statics.nodeId, epoch: 0, isActive: true };
  }

  /** Opens and replays the log. Rejects with KAFKA_STORAGE_ERROR if it cannot be read. */
  static async open(options: MetadataManagerOptions): Promise<MetadataManager> {
    const manager = new MetadataManager(options);
    await options.log.open({
      restored: (records, endOffset) => manager.#restored(records, endOffset),
      committed: (records, endOffset) => manager.#committed(records, endOffset),
      roleChanged: (role) => manager.#roleChanged(role),
    });
    return manager;
  }

  /** The latest image that every listener has applied. */
  get image(): MetadataImage {
    return this.#image;
  }

  /** Why the metadata cannot change until the next start; undefined while it can. */
  get failure(): Error | undefined {
    return this.#failed;
  }

  /** True only if the log is known to have never created the topic. A log that begins with a snapshot cannot know. */
  wasNeverCreated(topicId: Uuid): boolean {
    return this.#topicHistory.wasNeverCreated(topicId);
  }

  /** The leadership of the metadata log. A single node always leads. */
  get role(): ControllerRole {
    return this.#role;
  }

  /** Calls `listener` with every later role, in order. */
  watchRole(listener: RoleListener): void {
    this.#roleListeners.push(listener);
  }

  /** Calls `watcher` with every later image, after all listeners have applied it. */
  watchImage(watcher: ImageWatcher): void {
    this.#imageWatchers.push(watcher);
  }

  /**
   * Adds a listener and calls it with the entire image before resolving, unless listeners are held. Listeners are
   * called one at a time, in subscription order. Calling this from a listener deadlocks.
   */
  subscribe(listener: MetadataListener): Promise<void> {
    return this.#imageQueue.run(async () => {
      if (!this.#isHeld) await listener(fullDelta(this.#image), this.#image);
      this.#listeners.push(listener);
    });
  }

  /**
   * Stops holding the listeners, and calls each with the entire current image before resolving. A node that catches up
   * must not act on intermediate states: it would delete a replica that was moved away and back while it was down.
   */
  release(): Promise<void> {
    return this.#imageQueue.run(async () => {
      if (!this.#isHeld) return;
      this.#isHeld = false;
      for (const listener of this.#listeners) await listener(fullDelta(this.#image), this.#image);
    });
  }

  /**
   * Runs a decision, and resolves with its response once its records are on disk and applied. Calling this from a
   * listener deadlocks.
   *
   * @throws {ApiError} The error that `decide` threw; NOT_CONTROLLER if this node is not the active controller;
   * THROTTLING_QUOTA_EXCEEDED if too many submits are pending; KAFKA_STORAGE_ERROR if the log has failed.
   * @example
   * const [outcome] = await manager.submit((controller) => controller.createTopics([topic]));
   */
  submit<Response>(decide: Decide<Response>): Promise<Response> {
    if (this.#failed !== undefined) return Promise.reject(this.#failed);
    if (this.#closed) return Promise.reject(new ApiError('NOT_CONTROLLER', 'The broker is shutting down'));
    if (!this.#role.isActive) return Promise.reject(new ApiError('NOT_CONTROLLER', this.#describeLeader()));
    if (this.#waiting.length >= (this.#options.waitingMax ?? WAITING_MAX)) {
      const message = `${this.#waiting.length} metadata changes are already pending; retry later`;
      return Promise.reject(new ApiError('THROTTLING_QUOTA_EXCEEDED', message));
    }
    return new Promise<Response>((resolve, reject) => {
      this.#waiting.push({ decide, resolve: (response) => resolve(response as Response), reject });
      this.#schedule();
    });
  }

  #describeLeader(): string {
    const { leaderId } = this.#role;
    return leaderId === -1 ? 'no active controller is known' : `node ${leaderId} is the active controller`;
  }

  #roleChanged(role: ControllerRole): void {
    const wasActive = this.#role.isActive;
    this.#role = role;
    if (wasActive && !role.isActive) this.#rollBack(); // The records in flight may never be committed.
    for (const listener of this.#roleListeners) listener(role);
  }

  /** Completes the pending submits, then closes the log. */
  async close(): Promise<void> {
    this.#closed = true;
    do await this.#submitQueue.idle();
    while (this.#submitQueue.waiting > 0);
    await this.#options.log.close();
    await this.#imageQueue.idle();
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#submitQueue.run(() => this.#runBatch()).catch((reason: unknown) => this.#fail(asError(reason)));
  }

  /** Decides as many pending submits as fit into one batch, and commits them together. */
  async #runBatch(): Promise<void> {
    this.#scheduled = false;
    const records: MetadataRecord[] = [];
    const decided: Decided[] = [];
    while (this.#waiting.length > 0 && records.length < BATCH_RECORDS_MAX) {
      const next = this.#waiting.shift();
      invariant(next !== undefined, 'a submit is pending');
      const response = this.#decide(next, records);
      if (response !== undefined) decided.push(response);
    }
    if (this.#waiting.length > 0) this.#schedule();
    try {
      if (records.length > 0) await this.#append(records);
    } catch (reason) {
      await this.#onAppendFailed(asError(reason), decided);
      return;
    }
    for (const { waiting, response } of decided) waiting.resolve(response);
    if (!this.#options.log.isReplicated) await this.#snapshotIfDue();
  }

  async #append(records: readonly MetadataRecord[]): Promise<void> {
    this.#inFlight = true;
    try {
      await this.#options.log.append(records);
    } finally {
      this.#inFlight = false;
    }
  }

  #decide(waiting: Waiting, records: MetadataRecord[]): Decided | undefined {
    try {
      const decision = waiting.decide(this.#controller);
      for (const record of decision.records) this.#controller.replay(record);
      records.push(...decision.records);
      return { waiting, response: decision.response };
    } catch (reason) {
      if (reason instanceof InvariantViolated) throw reason;
      waiting.reject(reason);
      return undefined;
    }
  }

  /** Handles a failed append. The controller is ahead of the log, so it is rolled back, or else the manager fails. */
  async #onAppendFailed(reason: Error, decided: readonly Decided[]): Promise<void> {
    for (const { waiting } of decided) waiting.reject(reason);
    if (reason instanceof ApiError && reason.code === 'NOT_CONTROLLER') {
      // The rollback runs in the image queue, so that it includes an image that is being applied right now.
      await this.#imageQueue.run(() => Promise.resolve(this.#rollBack()));
      return;
    }
    if (reason instanceof ApiError && reason.code === 'THROTTLING_QUOTA_EXCEEDED') this.#rollBack();
    else this.#fail(reason);
  }

  #rollBack(): void {
    this.#controller = this.#controllerOf(this.#image);
  }

  #fail(reason: Error): void {
    if (this.#failed !== undefined) return;
    this.#failed = reason;
    for (const { reject } of this.#waiting.splice(0)) reject(reason);
    this.onFailed?.(reason);
  }

  #restored(records: readonly MetadataRecord[], endOffset: Offset): Promise<void> {
    return this.#imageQueue.run(async () => {
      if (endOffset > 0) this.#topicHistory.markIncomplete();
      const { image } = stepImage(emptyImage(this.#options.clusterId), records, endOffset);
      this.#controller = this.#controllerOf(image);
      await this.#publish(imageDifference(this.#image, image), image);
    });
  }

  #committed(records: readonly MetadataRecord[], endOffset: Offset): Promise<void> {
    return this.#imageQueue.run(async () => {
      this.#topicHistory.replay(records);
      const isOurs = this.#inFlight && this.#role.isActive;
      if (!isOurs) for (const record of records) this.#controller.replay(record);
      this.#controller.continueAt(endOffset); // Control records of the log take up offsets too.
      const { image, delta } = stepImage(this.#image, records, endOffset);
      await this.#publish(delta, image);
      if (this.#options.log.isReplicated) await this.#snapshotIfDue();
    });
  }

  async #publish(delta: MetadataDelta, image: LoadedImage): Promise<void> {
    if (!this.#isHeld) for (const listener of this.#listeners) await listener(delta, image);
    this.#image = image;
    for (const watcher of this.#imageWatchers) watcher(image);
  }

  #controllerOf(image: LoadedImage): Controller {
    const controller = new Controller(this.#options);
    for (const record of recordsOf(image)) controller.replay(record);
    controller.continueAt(image.endOffset);
    return controller;
  }

  async #snapshotIfDue(): Promise<void> {
    const { log, bytesBetweenSnapshots = BYTES_BETWEEN_SNAPSHOTS } = this.#options;
    if (log.bytesSinceSnapshot >= bytesBetweenSnapshots)
      await log.writeSnapshot(recordsOf(this.#image), this.#image.endOffset);
  }
}
