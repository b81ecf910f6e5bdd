import {
  DEFAULT_SHARD_RUNTIME_CONFIG,
  type PermitGrant,
  type PermitInput,
  type PermitRecord,
  type PermitRequest,
  PermitShard,
  ShardRuntime,
  permitCodec,
} from '@trunkline/broker-coordinator';
import { ApiError, type NodeId, asError } from '@trunkline/kernel';
import { PERMITS_TOPIC } from '@trunkline/broker-metadata';
import { PartitionShardLog } from '../groups/partition-shard-log.js';
import type { Partition } from '../replica/partition.js';
import { type HostedShard, ShardHost } from '../groups/shard-host.js';
import type { ShareCoordinatorOptions } from '../share/share-coordinator.js';

/** `stateBytesMax` limits the estimated heap of the permits. */
export type PermitCoordinatorOptions = Pick<
  ShareCoordinatorOptions,
  'config' | 'metadata' | 'autoTopics' | 'replicas' | 'clock' | 'logger' | 'crc32c' | 'compression' | 'stateBytesMax'
>;

interface Shard extends HostedShard {
  readonly runtime: ShardRuntime<PermitInput, PermitRecord, PermitShard>;
}

/** Grants the permits of global limits: one shard for each partition of `__trunkline_permits` that this node leads. */
export class PermitCoordinator {
  readonly #host: ShardHost<Shard>;
  #creating: Promise<void> | undefined;

  constructor(private readonly options: PermitCoordinatorOptions) {
    this.#host = new ShardHost({
      ...options,
      topic: PERMITS_TOPIC,
      createTopic: () => this.#createTopic(),
      createShard: (partition) => this.#createShard(partition),
    });
  }

  open(): Promise<void> {
    return this.#host.open();
  }

  /** Whether the permits have reached their memory limit. */
  get isFull(): boolean {
    let sizeBytes = 0;
    for (const { runtime } of this.#host.shards()) if (runtime.isLoaded) sizeBytes += runtime.machine.sizeBytes;
    return sizeBytes >= this.options.stateBytesMax;
  }

  coordinatorOf(groupId: string): NodeId | undefined {
    return this.#host.leaderOf(groupId);
  }

  /** The first request creates the topic. Rejects with the coordinator errors of {@link ShardRuntime.submit}. */
  async submit(request: PermitRequest): Promise<PermitGrant> {
    if (this.options.metadata.image.topics.byName(PERMITS_TOPIC) === undefined) await this.#createTopic();
    const { runtime } = this.#host.shardOf(request.groupId);
    const result = await runtime.submit<PermitGrant | ApiError>((reply) => ({ request, reply }));
    if (result instanceof ApiError) throw result;
    return result;
  }

  close(): void {
    this.#host.close();
  }

  #createTopic(): Promise<void> {
    this.#creating ??= this.options.autoTopics
      .createPermitsTopic()
      .catch((reason: unknown) => {
        const why = `${PERMITS_TOPIC} could not be created: ${asError(reason).message}`;
        throw new ApiError('COORDINATOR_NOT_AVAILABLE', why, { cause: reason });
      })
      .finally(() => (this.#creating = undefined));
    return this.#creating;
  }

  #createShard(partition: Partition): Shard {
    const { clock, logger, crc32c, compression } = this.options;
    const runtime: Shard['runtime'] = new ShardRuntime({
      name: partition.name,
      config: DEFAULT_SHARD_RUNTIME_CONFIG,
      clock,
      logger,
      log: new PartitionShardLog(partition, crc32c, compression),
      codec: permitCodec,
      create: () => new PermitShard(() => this.isFull),
    });
    return { runtime, load: () => runtime.load(), close: () => runtime.close() };
  }
}
