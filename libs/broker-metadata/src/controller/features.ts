import type { Decision, ReplicatedState } from '@trunkline/kernel';
import { JOB_STORE_FEATURE } from '../config/job-queues.js';
import type { FeatureRange, MetadataRecord } from '../records.js';

/**
 * The features that this version supports, as ApiVersions reports them.
 *
 * `metadata.version` 30 is 4.3-IV0, whose record formats are written. `eligible.leader.replicas.version` 1 is KIP-966,
 * which cannot be disabled. `streams.version` is not listed, because streams groups are not implemented.
 */
export const SUPPORTED_FEATURES: readonly FeatureRange[] = [
  { name: 'metadata.version', minSupportedVersion: 7, maxSupportedVersion: 30 },
  { name: 'eligible.leader.replicas.version', minSupportedVersion: 1, maxSupportedVersion: 1 },
  { name: 'kraft.version', minSupportedVersion: 0, maxSupportedVersion: 1 },
  { name: 'transaction.version', minSupportedVersion: 0, maxSupportedVersion: 2 },
  { name: 'group.version', minSupportedVersion: 0, maxSupportedVersion: 1 },
  { name: 'share.version', minSupportedVersion: 0, maxSupportedVersion: 1 },
  { name: JOB_STORE_FEATURE, minSupportedVersion: 0, maxSupportedVersion: 2 },
  // Stored metadata may have level 1, and a node must support every finalized level.
  { name: 'trunkline.admin.version', minSupportedVersion: 0, maxSupportedVersion: 1 },
];

/** The feature levels that every release supports. The first broker registration writes them. */
export const INITIAL_FEATURES: ReadonlyMap<string, number> = new Map([
  ['metadata.version', 30],
  ['eligible.leader.replicas.version', 1],
]);

/** The levels that the controller finalizes once every node supports them, unless an operator has set the feature. */
export const AUTOMATIC_FEATURES: ReadonlyMap<string, number> = new Map([
  ['transaction.version', 2],
  ['group.version', 1],
  ['share.version', 1],
]);

/** The cluster's finalized feature levels. Level 0 is kept, so that a disabled feature is not enabled again. */
export class Features implements ReplicatedState<MetadataRecord> {
  readonly #levels = new Map<string, number>();

  level(name: string): number {
    return this.#levels.get(name) ?? 0;
  }

  /** Whether the feature has ever been given a level, including 0. */
  isSet(name: string): boolean {
    return this.#levels.has(name);
  }

  /** The effective levels, including the initial ones that have not been written yet. */
  get levels(): ReadonlyMap<string, number> {
    return new Map([...INITIAL_FEATURES, ...this.#levels]);
  }

  replay(record: MetadataRecord): void {
    if (record.kind === 'feature-level') this.#levels.set(record.name, record.featureLevel);
  }

  /** Returns the records for the initial levels that are not set yet. */
  initialize(): Decision<MetadataRecord, void> {
    const missing = [...INITIAL_FEATURES].filter(([name]) => !this.#levels.has(name));
    return {
      records: missing.map(([name, featureLevel]) => ({ kind: 'feature-level', name, featureLevel })),
      response: undefined,
    };
  }
}
