import type { Runtime } from '@trunkline/kernel';
import type {
  BusEngine,
  GlobalConcurrency,
  GlobalRate,
  ListedChannel,
  PartitionRange,
  ResourceUse,
  TimeRange,
} from '../../core/engine.js';
import type { InspectedChannel } from '../../core/port/inspection.js';
import type { EngineQueue } from '../../core/port/job-store.js';
import type { PlannedResources } from '../../core/port/resources.js';

/** @deprecated Use `RatePermit`. */
export interface RatePlace {
  readonly isTaken: boolean;
  readonly nextMs: number;
}

/** @deprecated Use `EngineCapabilities`. */
export interface EngineFeatures {
  readonly durable: boolean;
  readonly orderedByKey: boolean;
  readonly multiProcess: boolean;
  readonly replay: boolean;
  readonly partitionedBroadcast: boolean;
  readonly nativeDelay: boolean;
  readonly dedupes: boolean;
  readonly transactions: boolean;
  readonly countsMembers: boolean;
  readonly globalRates: boolean;
  readonly globalConcurrency?: boolean;
  readonly leases?: boolean;
}

/** The members that `capabilities` replaced. Those of a capability that an engine lacks are undefined. */
export interface DeprecatedMembers {
  /** @deprecated Use `capabilities`. */
  readonly features: EngineFeatures;
  /** @deprecated Use `capabilities.maxMessageBytes`. */
  readonly messageBytesMax: number;
  /** @deprecated Use `capabilities.members.emptyGroupMs`. */
  readonly emptyGroupMs: number;
  /** @deprecated Use `capabilities.retriableStart`. */
  readonly canRetryStart: boolean;
  /** @deprecated Use `capabilities.negotiates`. */
  readonly negotiatesTransactions: boolean;
  /** @deprecated `capabilities.runtime` implies it. */
  readonly isolatesDeliveries: boolean;
  /** @deprecated Use `capabilities.runtime`. */
  readonly runtime: Runtime;
  /** @deprecated Use `capabilities.createsChannels`. */
  readonly createsChannels: boolean;
  /** @deprecated Use `capabilities.members.count`. */
  members(channel: string, group: string): Promise<number>;
  /** @deprecated Use `capabilities.lag`. */
  lag(channel: string, group: string): Promise<number>;
  /** @deprecated Use `capabilities.partitionCount`. */
  partitionCount(channel: string): Promise<number>;
  /** @deprecated Use `capabilities.listChannels`. */
  listChannels(): Promise<readonly ListedChannel[]>;
  /** @deprecated Use `capabilities.rates.acquire`. */
  takePlace(rate: GlobalRate): Promise<RatePlace>;
  /** @deprecated Use `capabilities.permits.update`. */
  updatePermits(update: GlobalConcurrency): Promise<number>;
  /** @deprecated Use `capabilities.shutdownStarted`. */
  shutdownStarted(): void;
  /** @deprecated Use `capabilities.admin.plan`. */
  plan(uses: readonly ResourceUse[], options: { readonly brokerType: 'kafka' | 'trunkline' }): PlannedResources;
  /** @deprecated Use `capabilities.admin.inspect`. */
  inspect(): Promise<readonly InspectedChannel[]>;
  /** @deprecated Use `capabilities.admin.offsetRanges`. */
  offsetRanges(channel: string, times?: TimeRange): Promise<readonly PartitionRange[]>;
  /** @deprecated Use `capabilities.admin.migrateToLeases`. */
  migrateToLeases(channels: readonly string[], group: string): Promise<'migrated' | 'unchanged'>;
  /** @deprecated Use `capabilities.admin.migrateToPartitions`. */
  migrateToPartitions(channels: readonly string[], group: string): Promise<'migrated' | 'unchanged'>;
}

/** @deprecated Implement `BusEngine`. */
export interface Engine extends Omit<BusEngine, 'capabilities'>, Partial<Omit<DeprecatedMembers, 'members' | 'lag'>> {
  readonly features: EngineFeatures;
  readonly messageBytesMax: number;
  members(channel: string, group: string): Promise<number>;
  lag(channel: string, group: string): Promise<number>;
}

/** What the `engine` options accept. */
export type AnyEngine = BusEngine | Engine;

/** A `BusEngine` that also has the deprecated members. */
export type AdaptedEngine = BusEngine & Engine;

/** @deprecated Use `EngineQueue`. */
export type StoredQueue = EngineQueue;
