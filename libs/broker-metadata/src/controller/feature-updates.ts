import { ApiError, type Decision, type NodeId } from '@trunkline/kernel';
import type { Brokers } from './nodes/brokers.js';
import { AUTOMATIC_FEATURES, SUPPORTED_FEATURES, type Features } from './features.js';
import type { FeatureRange, MetadataRecord } from '../records.js';

/** A change of a feature's level (KIP-584). */
export interface FeatureUpdate {
  readonly feature: string;
  /** 0 disables the feature. */
  readonly level: number;
  /** The kind of change that the caller allows. A downgrade may lose the feature's data. */
  readonly kind: 'upgrade' | 'safe-downgrade' | 'unsafe-downgrade';
}

/** The nodes, other than the active controller, that must support a level. */
export interface FeatureUsers {
  readonly brokers: Brokers;
  /** `features` is undefined for a controller that has not registered yet. */
  readonly controllers: readonly { readonly id: NodeId; readonly features: readonly FeatureRange[] | undefined }[];
  /** 1 if the voters can be changed, and 0 on a single node. The quorum keeps this level, not the metadata log. */
  readonly kraftVersion?: number;
}

const METADATA_VERSION = 'metadata.version';
const KRAFT_VERSION = 'kraft.version';
const STREAMS_VERSION = 'streams.version';

/**
 * Changes feature levels atomically. Throws INVALID_UPDATE_VERSION for a level that a node does not support or that
 * does not match the kind of update, and INVALID_REQUEST for a duplicate feature.
 *
 * `kafka-features upgrade --release-version` names `metadata.version` and every other feature of a Kafka release. Such a
 * request enables those that this cluster can have, and skips the others.
 */
export function updateFeatures(
  features: Features,
  users: FeatureUsers,
  updates: readonly FeatureUpdate[],
): Decision<MetadataRecord, void> {
  const named = new Set<string>();
  const isRelease = updates.some(({ feature, kind }) => feature === METADATA_VERSION && kind === 'upgrade');
  const records = updates.flatMap((update): readonly MetadataRecord[] => {
    const { feature, level } = update;
    if (named.has(feature)) throw new ApiError('INVALID_REQUEST', `The feature ${feature} is listed more than once`);
    named.add(feature);
    if (isRelease && isUnavailable(update, users)) return [];
    const current = feature === KRAFT_VERSION ? (users.kraftVersion ?? 0) : features.level(feature);
    checkLevel(update, current);
    checkSupport(update, users);
    // Disabling a feature that has no level yet is recorded, because it keeps the controller from enabling it.
    const isOptOut = AUTOMATIC_FEATURES.has(feature) && !features.isSet(feature);
    return level === current && !isOptOut ? [] : [{ kind: 'feature-level', name: feature, featureLevel: level }];
  });
  return { records, response: undefined };
}

/**
 * Finalizes each automatic feature that has no level yet and that every registered broker and voter supports, and
 * returns their names. A voter that has never registered has never run, so it does not delay them.
 */
export function enableAutomaticFeatures(
  features: Features,
  { brokers, controllers }: FeatureUsers,
): Decision<MetadataRecord, readonly string[]> {
  if (brokers.size === 0) return { records: [], response: [] };
  const nodes = [...brokers, ...controllers];
  const ready = [...AUTOMATIC_FEATURES].filter(
    ([name, level]) =>
      !features.isSet(name) &&
      nodes.every((node) => node.features === undefined || supports(node.features, name, level)),
  );
  return {
    records: ready.map(([name, featureLevel]) => ({ kind: 'feature-level', name, featureLevel })),
    response: ready.map(([name]) => name),
  };
}

/** Streams groups are not implemented, and a single node has no voters to change. */
function isUnavailable({ feature, level }: FeatureUpdate, { kraftVersion = 0 }: FeatureUsers): boolean {
  return level === 1 && (feature === STREAMS_VERSION || (feature === KRAFT_VERSION && kraftVersion === 0));
}

function supports(ranges: readonly FeatureRange[], feature: string, level: number): boolean {
  const range = ranges.find(({ name }) => name === feature);
  return level >= (range?.minSupportedVersion ?? 0) && level <= (range?.maxSupportedVersion ?? 0);
}

function checkLevel({ feature, level, kind }: FeatureUpdate, current: number): void {
  const reject = (message: string): ApiError =>
    new ApiError('INVALID_UPDATE_VERSION', `Feature ${feature}: ${message}`);
  if (level < 0) throw reject(`the level is ${level}, and may not be below 0`);
  if (level < current && kind === 'upgrade') {
    throw reject(`level ${level} is below the current level, ${current}; that needs a downgrade (safe or unsafe)`);
  }
  if (level > current && kind !== 'upgrade') {
    throw reject(`level ${level} is above the current level, ${current}; that needs an upgrade`);
  }
  if (level < current && feature === METADATA_VERSION) {
    throw reject(`it stays at ${current}: the cluster's metadata is written in that format`);
  }
  if (level !== current && feature === KRAFT_VERSION) {
    throw reject(`it stays at ${current}: a cluster has level 1, and a single node without voters has level 0`);
  }
}

/** Checks that this node, every controller and every registered broker supports the level. */
function checkSupport({ feature, level }: FeatureUpdate, { brokers, controllers }: FeatureUsers): void {
  const unregistered = controllers.find(({ features }) => features === undefined);
  if (unregistered !== undefined) {
    const message = `controller ${unregistered.id} is a voter and has not registered yet; start it, or remove it from the quorum`;
    throw new ApiError('INVALID_UPDATE_VERSION', `Feature ${feature} cannot be changed: ${message}`);
  }
  const nodes = [
    { who: 'the controller', features: SUPPORTED_FEATURES },
    ...controllers.map(({ id, features = [] }) => ({ who: `controller ${id}`, features })),
    ...[...brokers].map(({ id, features }) => ({ who: `broker ${id}`, features })),
  ];
  for (const { who: node, features } of nodes) {
    if (supports(features, feature, level)) continue;
    const range = features.find(({ name }) => name === feature);
    const support =
      range === undefined
        ? 'does not support it'
        : `supports only ${range.minSupportedVersion} to ${range.maxSupportedVersion}`;
    throw new ApiError('INVALID_UPDATE_VERSION', `Feature ${feature} cannot be at level ${level}: ${node} ${support}`);
  }
}
