import type { Decision, ReplicatedState } from '@trunkline/kernel';
import type { FeatureRange, MetadataRecord } from '../records.js';

/**
 * The features that this version supports, as ApiVersions reports them.
 *
 * `metadata.version` 30 is 4.3-IV0, whose record formats are written. `eligible.leader.replicas.version` 1 is KIP-966,
 * which cannot be disabled. Features such as `group.version` are not listed, because clients switch protocols when they
 * see them.
 */
export const SUPPORTED_FEATURES: readonly FeatureRange[] = [
  { name: 'metadata.version', minSupportedVersion: 7, maxSupportedVersion: 30 },
  { name: 'eligible.leader.replicas.version', minSupportedVersion: 1, maxSupportedVersion: 1 },
];

/** The feature levels of a new cluster. */
export const INITIAL_FEATURES: ReadonlyMap<string, number> = new Map([
  ['metadata.version', 30],
  ['eligible.leader.replicas.version', 1],
]);

/** The cluster's finalized feature levels. */
export class Features implements ReplicatedState<MetadataRecord> {
  readonly #levels = new Map<string, number>();

  level(name: string): number {
    return this.#levels.get(name) ?? 0;
  }

  /** The effective levels, including the initial ones that have not been written yet. */
  get levels(): ReadonlyMap<string, number> {
    return new Map([...INITIAL_FEATURES, ...this.#levels]);
  }

  replay(record: MetadataRecord): void {
    if (record.kind !== 'feature-level') return;
    if (record.featureLevel === 0) this.#levels.delete(record.name);
    else this.#levels.set(record.name, record.featureLevel);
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
