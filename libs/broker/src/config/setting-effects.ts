import { BROKER_CONFIG_DEFINITIONS } from '@trunkline/broker-metadata';
import { KAFKA_ONLY_SETTINGS } from './kafka-only-settings.js';

/** One row of `trunkline-broker settings`. */
export interface SettingDescription {
  readonly name: string;
  /** Null if the setting is unset by default. */
  readonly default: string | null;
  readonly hasEffect: boolean;
  /** What the setting does, or why it has no effect. */
  readonly description: string;
}

/** Names that are read as another setting. */
export const ALIASES: ReadonlyMap<string, string> = new Map([
  ['log.dir', 'log.dirs'],
  ['data.dir', 'log.dirs'],
  ['broker.id', 'node.id'],
]);

/**
 * Settings that are validated and reported to admin tools, but that change nothing. When the broker starts to act on
 * one, remove it here: an architecture test compares this table with the settings that the code reads.
 */
const NO_EFFECT: readonly (readonly [pattern: RegExp, reason: string])[] = [
  [/^(num\.(io|network)|background)\.threads$/, 'The broker runs on one event loop.'],
  [/^num\.recovery\.threads\.per\.data\.dir$/, 'Recovery concurrency is not configurable.'],
  [/^group\.streams\./, 'Streams groups are not implemented.'],
  [/^group\.(consumer|share)\.assignment\.interval\.ms$/, 'Assignments are computed without delay.'],
  [/^log\.local\.retention\./, 'Tiered storage is not implemented.'],
  [/^compression\.\w+\.level$/, 'Compression levels are fixed.'],
  [/^offsets\.topic\.compression\.codec$/, 'Committed offsets are stored uncompressed.'],
  [/^log\.roll\.jitter\./, 'Segments roll without jitter.'],
  [/^log\.preallocate$/, 'Segment files are not preallocated.'],
  [/^log\.segment\.delete\.delay\.ms$/, 'The delay before segment files are deleted is not configurable.'],
  [/^log\.flush\.interval\.messages$/, 'Use flush and flush.interval.ms.'],
  [/^log\.flush\.start\.offset\.checkpoint\.interval\.ms$/, 'Log start offsets have no interval of their own.'],
  [/^socket\.listen\.backlog\.size$/, 'The listen backlog is not configurable.'],
  [/^queued\.max\.requests$/, 'Use queued.max.request.bytes.'],
  [/^request\.timeout\.ms$/, 'Use controller.quorum.request.timeout.ms and replica.socket.timeout.ms.'],
  [/^controller\.quorum\.bootstrap\.servers$/, 'Nodes find the quorum through controller.quorum.voters.'],
];

/** Why a defined setting has no effect, or undefined if it has one. */
export function noEffectReason(name: string): string | undefined {
  return NO_EFFECT.find(([pattern]) => pattern.test(name))?.[1];
}

/** Every setting that the broker accepts, sorted by name. */
export function describeSettings(): readonly SettingDescription[] {
  const rows = new Map<string, SettingDescription>();
  for (const name of KAFKA_ONLY_SETTINGS) {
    rows.set(name, { name, default: null, hasEffect: false, description: 'Apache Kafka setting; ignored.' });
  }
  for (const { name, defaultValue, documentation } of BROKER_CONFIG_DEFINITIONS.values()) {
    const reason = noEffectReason(name);
    rows.set(name, {
      name,
      default: defaultValue,
      hasEffect: reason === undefined,
      description: reason ?? documentation,
    });
  }
  for (const [name, target] of ALIASES) {
    rows.set(name, { name, default: null, hasEffect: true, description: `Alias of ${target}.` });
  }
  return [...rows.values()].toSorted((left, right) => (left.name < right.name ? -1 : 1));
}
