import type { NodeId, Offset, Uuid } from '@trunkline/kernel';
import type { AclsImage } from '../acls/acls-image.js';
import type { ClientQuotasImage } from '../quotas/client-quota.js';
import type { ScramImage } from '../scram/scram-credential.js';
import type { PersistentMap } from './persistent-map.js';
import type { ConfigResourceType, Endpoint, FeatureRange, LeaderRecoveryState } from '../records.js';

/** The immutable state of a partition at one metadata offset. */
export interface PartitionImage {
  readonly index: number;
  /** The first is the preferred leader. */
  readonly replicas: readonly NodeId[];
  readonly isr: readonly NodeId[];
  readonly removingReplicas: readonly NodeId[];
  readonly addingReplicas: readonly NodeId[];
  /** -1: none. */
  readonly leader: NodeId;
  readonly leaderRecoveryState: LeaderRecoveryState;
  /** Increases with each new leader, and when replicas are removed, but not when only the ISR changes (KAFKA-13790). */
  readonly leaderEpoch: number;
  /** Increases with every change. */
  readonly partitionEpoch: number;
  /** The log directory of each replica, in their order. */
  readonly directories: readonly Uuid[];
  /** Eligible leader replicas (KIP-966): replicas outside the ISR that have every committed record. */
  readonly elr: readonly NodeId[];
  /**
   * The latest leader, then the replicas that only a crash has removed from the ISR or the ELR since the last possible
   * commit. Empty while there is a leader and no such replica.
   */
  readonly lastKnownElr: readonly NodeId[];
}

/** The immutable state of a topic. */
export interface TopicImage {
  readonly name: string;
  readonly id: Uuid;
  /** Indexed by partition, without gaps. */
  readonly partitions: readonly PartitionImage[];
}

/** The immutable state of a broker. */
export interface BrokerImage {
  readonly id: NodeId;
  readonly epoch: bigint;
  readonly incarnationId: Uuid;
  readonly endPoints: readonly Endpoint[];
  readonly features: readonly FeatureRange[];
  readonly rack: string | null;
  readonly fenced: boolean;
  readonly inControlledShutdown: boolean;
  readonly logDirs: readonly Uuid[];
}

/** The latest registration of a current or potential voter of the metadata quorum. The node may no longer exist. */
export interface ControllerImage {
  readonly id: NodeId;
  readonly incarnationId: Uuid;
  readonly endPoints: readonly Endpoint[];
  readonly features: readonly FeatureRange[];
}

/** The topics of an image. */
export interface TopicsImage extends Iterable<TopicImage> {
  readonly size: number;
  /** The total number of partitions in all topics. */
  readonly partitionCount: number;
  byName(name: string): TopicImage | undefined;
  byId(id: Uuid): TopicImage | undefined;
}

/** The dynamic configs of one resource, without defaults. */
export type ConfigMap = ReadonlyMap<string, string>;

/** A resource that can have configs. A broker's name is its id; the empty name is the default for all brokers. */
export interface ConfigResource {
  readonly type: ConfigResourceType;
  readonly name: string;
}

/** The dynamic configs of an image. */
export interface ConfigsImage {
  /** Returns the dynamic configs of a resource, which may be an empty map. */
  of(type: ConfigResourceType, name: string): ConfigMap;
  /** Returns the names of the resources of a type that have dynamic configs. */
  names(type: ConfigResourceType): readonly string[];
}

/**
 * The cluster's metadata at one offset of the metadata log. It is immutable and shares unchanged data with earlier
 * images, so it is safe to keep.
 */
export interface MetadataImage {
  /** The image reflects every record below this offset. */
  readonly endOffset: Offset;
  /** In Kafka's text form. */
  readonly clusterId: string;
  readonly topics: TopicsImage;
  readonly brokers: ReadonlyMap<NodeId, BrokerImage>;
  /** Empty in a single-node cluster. */
  readonly controllers: ReadonlyMap<NodeId, ControllerImage>;
  readonly configs: ConfigsImage;
  /** The cluster's finalized feature levels. A feature that an operator has disabled has level 0. */
  readonly features: ReadonlyMap<string, number>;
  /** The first producer id that has not been allocated. */
  readonly nextProducerId: bigint;
  /** Undefined while there are none. */
  readonly acls?: AclsImage | undefined;
  /** Undefined while there are none. */
  readonly clientQuotas?: ClientQuotasImage | undefined;
  /** The SCRAM credentials. Undefined until there has been one. */
  readonly scram?: ScramImage | undefined;
}

/** The topics of an image, over two persistent maps. */
export class TopicsByNameAndId implements TopicsImage {
  constructor(
    readonly named: PersistentMap<TopicImage>,
    readonly identified: PersistentMap<TopicImage>,
    readonly partitionCount: number,
  ) {}

  get size(): number {
    return this.named.size;
  }

  byName(name: string): TopicImage | undefined {
    return this.named.get(name);
  }

  byId(id: Uuid): TopicImage | undefined {
    return this.identified.get(id);
  }

  [Symbol.iterator](): Iterator<TopicImage> {
    return this.named.values();
  }
}

const NOTHING_SET: ConfigMap = new Map();

/** The configs of an image, in one persistent map keyed by resource type and name. */
export class ConfigsByResource implements ConfigsImage {
  constructor(readonly set: PersistentMap<ConfigMap>) {}

  of(type: ConfigResourceType, name: string): ConfigMap {
    return this.set.get(configKey(type, name)) ?? NOTHING_SET;
  }

  names(type: ConfigResourceType): readonly string[] {
    const prefix = configKey(type, '');
    return [...this.set.keys()].filter((key) => key.startsWith(prefix)).map((key) => key.slice(prefix.length));
  }

  *[Symbol.iterator](): IterableIterator<readonly [ConfigResource, ConfigMap]> {
    for (const [key, configs] of this.set) yield [resourceOf(key), configs];
  }
}

/** The key of a resource's configs inside {@link ConfigsByResource}. */
export function configKey(type: ConfigResourceType, name: string): string {
  return `${type}:${name}`;
}

/** The inverse of {@link configKey}. */
export function resourceOf(key: string): ConfigResource {
  const colon = key.indexOf(':');
  return { type: Number(key.slice(0, colon)) as ConfigResourceType, name: key.slice(colon + 1) };
}

/** Returns a node's endpoint for a listener, or undefined if it has no such listener (LISTENER_NOT_FOUND). */
export function endPointOf(node: Pick<BrokerImage, 'endPoints'>, listenerName: string): Endpoint | undefined {
  return node.endPoints.find(({ name }) => name === listenerName);
}
