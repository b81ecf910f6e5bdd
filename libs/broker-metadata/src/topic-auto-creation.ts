import { ApiError, type Clock, type Logger, printable } from '@trunkline/kernel';
import { replicationFactorSetting } from './config/replication-factor.js';
import { brokerNumber } from './config/topic-config.js';
import type { StaticBrokerConfig } from './config/effective.js';
import type { MetadataManager } from './metadata-manager.js';
import { TokenBucket } from './token-bucket.js';
import { asRejection, type CreateTopicOutcome } from './controller/topics/topic-control.js';
import type { NewTopic } from './controller/topics/topic-decisions.js';

export interface TopicAutoCreationOptions {
  readonly manager: MetadataManager;
  readonly statics: StaticBrokerConfig;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Creates topics through the active controller. Default: through `manager`. */
  readonly createTopics?: CreateTopics;
}

/** Creates topics independently of each other. Rejects if the request as a whole fails. */
export type CreateTopics = (
  requested: readonly NewTopic[],
) => Promise<readonly Pick<CreateTopicOutcome, 'name' | 'error'>[]>;

/**
 * Creates topics on first use, and the broker's internal topics.
 *
 * Creation is limited by `auto.create.topics.per.second` and `max.partitions`. The caller checks
 * `auto.create.topics.enable`.
 */
export class TopicAutoCreation {
  readonly #bucket: TokenBucket;
  readonly #createTopics: CreateTopics;
  #quietUntilMs = -Infinity;

  constructor(private readonly options: TopicAutoCreationOptions) {
    const { manager, statics } = options;
    const perSecond = brokerNumber(manager.image.configs, statics, 'auto.create.topics.per.second');
    this.#bucket = new TokenBucket(perSecond);
    this.#createTopics =
      this.options.createTopics ?? ((requested) => manager.submit((controller) => controller.createTopics(requested)));
  }

  /**
   * Creates topics with the broker's defaults, and resolves when the created ones are usable. The map has an error for
   * each topic that could not be created; one that already exists is not an error. A single topic never causes a
   * rejection.
   */
  async create(names: readonly string[]): Promise<ReadonlyMap<string, ApiError>> {
    const { clock } = this.options;
    const errors = new Map<string, ApiError>();
    const tooMany = new ApiError('UNKNOWN_TOPIC_OR_PARTITION', 'Too many topics are being auto-created; retry later');
    const requested = names.filter((name) => {
      if (this.#bucket.take(clock.monotonicMs())) return true;
      errors.set(name, tooMany);
      return false;
    });
    for (const { name, error } of await this.#createWithDefaults(requested)) {
      if (error === undefined || error.code === 'TOPIC_ALREADY_EXISTS') continue;
      errors.set(name, error);
      this.#warn(name, error);
    }
    return errors;
  }

  /**
   * Creates `__consumer_offsets` if it is missing, and resolves when it is usable. Throws the ApiError of a failed
   * creation. It bypasses the rate limit, so clients cannot block it by creating topics.
   */
  async createOffsetsTopic(): Promise<void> {
    const { manager } = this.options;
    if (manager.image.topics.byName(OFFSETS_TOPIC) !== undefined) return;
    const requested: NewTopic = {
      name: OFFSETS_TOPIC,
      partitionCount: this.#number('offsets.topic.num.partitions'),
      replicationFactor: this.#offsetsReplicationFactor(),
      assignments: [],
      configs: [
        { name: 'cleanup.policy', value: 'compact' },
        { name: 'compression.type', value: 'producer' },
        {
          name: 'segment.bytes',
          value: String(Math.max(this.#number('offsets.topic.segment.bytes'), SEGMENT_BYTES_MIN)),
        },
      ],
    };
    const [outcome] = await this.#createTopics([requested]);
    if (outcome?.error !== undefined && outcome.error.code !== 'TOPIC_ALREADY_EXISTS') throw outcome.error;
  }

  /**
   * Creates `__transaction_state` as {@link createOffsetsTopic} does its topic. Settings that are unset follow those of
   * the offsets topic, so that a cluster that replicates its groups also replicates its transactions.
   */
  async createTransactionStateTopic(): Promise<void> {
    const { manager, statics } = this.options;
    if (manager.image.topics.byName(TRANSACTION_STATE_TOPIC) !== undefined) return;
    const setOr = (name: string, fallback: number): number =>
      statics.values.has(name) ? this.#number(name) : fallback;
    const replicationFactor = setOr('transaction.state.log.replication.factor', this.#offsetsReplicationFactor());
    const segmentBytes = Math.max(this.#number('transaction.state.log.segment.bytes'), SEGMENT_BYTES_MIN);
    const requested: NewTopic = {
      name: TRANSACTION_STATE_TOPIC,
      partitionCount: setOr('transaction.state.log.num.partitions', this.#number('offsets.topic.num.partitions')),
      replicationFactor,
      assignments: [],
      configs: [
        { name: 'cleanup.policy', value: 'compact' },
        { name: 'compression.type', value: 'uncompressed' },
        {
          name: 'min.insync.replicas',
          value: String(setOr('transaction.state.log.min.isr', replicationFactor < 3 ? 1 : 2)),
        },
        { name: 'segment.bytes', value: String(segmentBytes) },
        { name: 'unclean.leader.election.enable', value: 'false' },
      ],
    };
    const [outcome] = await this.#createTopics([requested]);
    if (outcome?.error !== undefined && outcome.error.code !== 'TOPIC_ALREADY_EXISTS') throw outcome.error;
  }

  /**
   * Creates `__share_group_state` as {@link createTransactionStateTopic} does its topic. It is not compacted, because
   * an update does not replace the earlier ones of its key. Its coordinator advances the log start instead.
   */
  async createShareStateTopic(): Promise<void> {
    const { manager, statics } = this.options;
    if (manager.image.topics.byName(SHARE_STATE_TOPIC) !== undefined) return;
    const setOr = (name: string, fallback: number): number =>
      statics.values.has(name) ? this.#number(name) : fallback;
    const replicationFactor = setOr(
      'share.coordinator.state.topic.replication.factor',
      this.#offsetsReplicationFactor(),
    );
    const minIsr = setOr('share.coordinator.state.topic.min.isr', replicationFactor < 3 ? 1 : 2);
    const segmentBytes = Math.max(this.#number('share.coordinator.state.topic.segment.bytes'), SEGMENT_BYTES_MIN);
    const requested: NewTopic = {
      name: SHARE_STATE_TOPIC,
      partitionCount: setOr(
        'share.coordinator.state.topic.num.partitions',
        this.#number('offsets.topic.num.partitions'),
      ),
      replicationFactor,
      assignments: [],
      configs: [
        { name: 'cleanup.policy', value: 'delete' },
        { name: 'compression.type', value: 'producer' },
        { name: 'min.insync.replicas', value: String(minIsr) },
        { name: 'retention.bytes', value: '-1' },
        { name: 'retention.ms', value: '-1' },
        { name: 'segment.bytes', value: String(segmentBytes) },
      ],
    };
    const [outcome] = await this.#createTopics([requested]);
    if (outcome?.error !== undefined && outcome.error.code !== 'TOPIC_ALREADY_EXISTS') throw outcome.error;
  }

  /** Creates `__trunkline_permits`, replicated like the offsets topic. Its coordinator advances the log start. */
  async createPermitsTopic(): Promise<void> {
    const replicationFactor = this.#offsetsReplicationFactor();
    const requested: NewTopic = {
      name: PERMITS_TOPIC,
      partitionCount: PERMITS_PARTITIONS,
      replicationFactor,
      assignments: [],
      configs: [
        { name: 'cleanup.policy', value: 'delete' },
        { name: 'compression.type', value: 'producer' },
        { name: 'min.insync.replicas', value: replicationFactor < 3 ? '1' : '2' },
        { name: 'retention.bytes', value: '-1' },
        { name: 'retention.ms', value: '-1' },
        { name: 'segment.bytes', value: String(16 * SEGMENT_BYTES_MIN) },
      ],
    };
    const [outcome] = await this.#createTopics([requested]);
    if (outcome?.error !== undefined && outcome.error.code !== 'TOPIC_ALREADY_EXISTS') throw outcome.error;
  }

  async #createWithDefaults(names: readonly string[]): Promise<readonly Pick<CreateTopicOutcome, 'name' | 'error'>[]> {
    if (names.length === 0) return [];
    const requested = names.map((name) => this.#defaultTopic(name));
    try {
      return await this.#createTopics(requested);
    } catch (reason) {
      const error = asRejection(reason);
      return names.map((name) => ({ name, error }));
    }
  }

  /** Logs at most one warning per interval, because clients retry constantly. */
  #warn(name: string, error: ApiError): void {
    const nowMs = this.options.clock.monotonicMs();
    if (nowMs < this.#quietUntilMs) return;
    this.#quietUntilMs = nowMs + WARN_EVERY_MS;
    this.options.logger.warn('a topic could not be auto-created', { topic: printable(name), reason: error.message });
  }

  #defaultTopic(name: string): NewTopic {
    return { name, partitionCount: -1, replicationFactor: -1, assignments: [], configs: [] };
  }

  #offsetsReplicationFactor(): number {
    const { manager, statics } = this.options;
    return replicationFactorSetting(manager.image, statics, 'offsets.topic.replication.factor');
  }

  #number(name: string): number {
    const { manager, statics } = this.options;
    return brokerNumber(manager.image.configs, statics, name);
  }
}

const WARN_EVERY_MS = 10_000;
/** The topic in which groups store their state. */
export const OFFSETS_TOPIC = '__consumer_offsets';
/** The topic in which transaction coordinators store their state. */
export const TRANSACTION_STATE_TOPIC = '__transaction_state';
/** The topic in which share groups store their progress. */
export const SHARE_STATE_TOPIC = '__share_group_state';
/** The topic that stores the permits of global rate and concurrency limits. */
export const PERMITS_TOPIC = '__trunkline_permits';
const PERMITS_PARTITIONS = 3;
/** The minimum of segment.bytes. */
const SEGMENT_BYTES_MIN = 1024 * 1024;
