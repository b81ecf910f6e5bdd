import type {
  ConversionStep,
  GroupError,
  NamedSharedTopic,
  SharePartitionKey,
  ShareStateOperation,
  ShareStatePlan,
  ShareStateStep,
} from '@trunkline/broker-coordinator';
import { ApiError, type Uuid } from '@trunkline/kernel';
import type { GroupCoordinator } from '../groups/group-coordinator.js';
import { partitionError } from '../core/partition-error.js';
import { byTopicId } from './by-topic.js';
import type { ShareStateClient } from './share-state-client.js';

/** The result of a change for one partition. */
export interface PartitionOutcome extends SharePartitionKey {
  readonly error: ApiError | undefined;
}

/** The changes of one group that may wait for its current one. */
const QUEUED_MAX = 16;
/** Partitions whose operations are in flight together. */
const CONCURRENT_MAX = 500;

/**
 * Creates, resets and deletes the share state of the groups that this node coordinates. Each change is recorded in the
 * group, performed at the share coordinators, and then recorded as complete. A group has one change at a time.
 */
export class ShareGroupState {
  readonly #queues = new Map<string, { last: Promise<unknown>; length: number }>();
  readonly #initializing = new Map<string, Promise<void>>();

  constructor(
    private readonly groups: Pick<GroupCoordinator, 'shardOf'>,
    private readonly client: Pick<ShareStateClient, 'sendWithRetries'>,
    private readonly onInitialized: (groupId: string, error: ApiError | undefined) => void,
  ) {}

  /** Creates the state of the subscribed partitions that have none. A failure is reported and not thrown. */
  initialize(groupId: string): Promise<void> {
    const running = this.#initializing.get(groupId);
    if (running !== undefined) return running;
    const started = this.#serially(groupId, () => this.#initialize(groupId))
      .catch(partitionError)
      .then((error) => this.onInitialized(groupId, error))
      .finally(() => this.#initializing.delete(groupId));
    this.#initializing.set(groupId, started);
    return started;
  }

  /** Replaces the state of partitions by new start offsets. Rejects with the group's error, such as NON_EMPTY_GROUP. */
  reset(
    groupId: string,
    topics: readonly NamedSharedTopic[],
    startOffsetOf: (key: SharePartitionKey) => number,
  ): Promise<readonly PartitionOutcome[]> {
    return this.#serially(groupId, async () => {
      const plan = await this.#step(groupId, { kind: 'begin-reset', topics });
      const outcomes = await this.#perform(groupId, plan, (key) => ({
        kind: 'initialize',
        stateEpoch: plan.stateEpoch,
        startOffset: startOffsetOf(key),
      }));
      await this.#endInitialize(
        groupId,
        outcomes.filter(({ error }) => error === undefined),
      );
      return outcomes;
    });
  }

  /** Deletes the state of topics. The outcomes cover only topics that had state. Rejects as {@link reset} does. */
  deleteTopics(groupId: string, topicIds: readonly Uuid[]): Promise<readonly PartitionOutcome[]> {
    return this.#serially(groupId, () => this.#delete(groupId, topicIds));
  }

  /** Deletes a group after all its state. */
  deleteGroup(groupId: string): Promise<GroupError> {
    return this.#serially(groupId, async () => {
      const failed = (await this.#delete(groupId, undefined)).find(({ error }) => error !== undefined);
      if (failed?.error !== undefined) throw failed.error;
      const request = { groupId };
      return this.groups.shardOf(groupId).submit<GroupError>((reply) => ({ kind: 'delete-group', request, reply }));
    });
  }

  /**
   * Turns a share group into a classic group, in one write. The share state is deleted afterwards, so that no
   * interruption loses progress. State that cannot be deleted now goes with its topic.
   */
  convertToClassic(groupId: string, offsets: ConversionStep['offsets'], keepsState: boolean): Promise<void> {
    return this.#serially(groupId, async () => {
      const plan = await this.#step(groupId, { kind: 'convert-to-classic', offsets });
      if (!keepsState) await this.#perform(groupId, plan, () => ({ kind: 'delete' }));
    });
  }

  async #initialize(groupId: string): Promise<ApiError | undefined> {
    const plan = await this.#step(groupId, { kind: 'begin-initialize' });
    const grown = new Set(plan.topics.filter(({ isGrown }) => isGrown).map(({ topicId }) => topicId));
    const inherited = new Map(plan.topics.map(({ topicId, startOffsets }) => [topicId, startOffsets]));
    // A partition that is added to a consumed topic starts at its first record, or the earliest ones would be skipped.
    const outcomes = await this.#perform(groupId, plan, ({ topicId, partition }) => ({
      kind: 'initialize',
      stateEpoch: plan.stateEpoch,
      startOffset: inherited.get(topicId)?.get(partition) ?? (grown.has(topicId) ? 0 : -1),
    }));
    // State in a later epoch was left by a request that outlived the deletion of this group. It is usable.
    const hasState = ({ error }: PartitionOutcome): boolean =>
      error === undefined || error.code === 'FENCED_STATE_EPOCH';
    await this.#endInitialize(groupId, outcomes.filter(hasState));
    return outcomes.find((outcome) => !hasState(outcome))?.error;
  }

  async #endInitialize(groupId: string, keys: readonly SharePartitionKey[]): Promise<void> {
    const topics = byTopicId(
      keys,
      ({ topicId }) => topicId,
      ({ partition }) => partition,
    );
    if (topics.length > 0) await this.#step(groupId, { kind: 'end-initialize', topics });
  }

  async #delete(groupId: string, topicIds: readonly Uuid[] | undefined): Promise<readonly PartitionOutcome[]> {
    const plan = await this.#step(groupId, { kind: 'begin-delete', topicIds });
    const outcomes = await this.#perform(groupId, plan, () => ({ kind: 'delete' }));
    const failed = new Set(outcomes.filter(({ error }) => error !== undefined).map(({ topicId }) => topicId));
    const deleted = plan.topics.map(({ topicId }) => topicId).filter((topicId) => !failed.has(topicId));
    if (deleted.length > 0) await this.#step(groupId, { kind: 'end-delete', topicIds: deleted });
    return outcomes;
  }

  async #perform(
    groupId: string,
    { topics }: ShareStatePlan,
    operationOf: (key: SharePartitionKey) => ShareStateOperation,
  ): Promise<PartitionOutcome[]> {
    const keys = topics.flatMap(({ topicId, partitions }) =>
      partitions.map((partition) => ({ groupId, topicId, partition })),
    );
    const outcomes: PartitionOutcome[] = [];
    for (let at = 0; at < keys.length; at += CONCURRENT_MAX) {
      const some = keys.slice(at, at + CONCURRENT_MAX).map(async (key) => {
        const error = await this.client.sendWithRetries(key, operationOf(key)).then(() => undefined, partitionError);
        return { ...key, error };
      });
      outcomes.push(...(await Promise.all(some)));
    }
    return outcomes;
  }

  async #step(groupId: string, step: ShareStateStep | ConversionStep): Promise<ShareStatePlan> {
    const request = { groupId, step };
    const result = await this.groups
      .shardOf(groupId)
      .submit<ShareStatePlan | ApiError>((reply) => ({ kind: 'share-state', request, reply }));
    if (result instanceof ApiError) throw result;
    return result;
  }

  async #serially<Result>(groupId: string, change: () => Promise<Result>): Promise<Result> {
    const queue = this.#queues.get(groupId) ?? { last: Promise.resolve(), length: 0 };
    if (queue.length > QUEUED_MAX) {
      throw new ApiError('COORDINATOR_NOT_AVAILABLE', 'too many changes of this share group are pending');
    }
    this.#queues.set(groupId, queue);
    const result = queue.last.then(change, change);
    queue.last = result;
    queue.length += 1;
    try {
      return await result;
    } finally {
      queue.length -= 1;
      if (queue.length === 0) this.#queues.delete(groupId);
    }
  }
}
