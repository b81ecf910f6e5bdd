import type { NodeId, Uuid } from '@trunkline/kernel';
import type { DECOMMISSION_STAGES } from '@trunkline/kafka-protocol';
import type { BrokerImage, ConfigsImage } from '../../image/image.js';
import { CONFIG_RESOURCE_TYPES, type ConfigRecord, type MetadataRecord } from '../../records.js';
import { ALL_DIRS, CORDONED_DIRS, isCordoned } from './cordons.js';

export type DecommissionStage = (typeof DECOMMISSION_STAGES)[number];

// Decommissions are stored as the configs of two brokers that cannot exist. No request can name those, and logs and
// snapshots keep them without a new kind of record.
/** Maps a node id to its stage. */
const STAGES = 'decommissions';
/** Maps the id of a directory to the removed node that had it. */
const DIRECTORIES = 'removed-directories';

/** Beyond this number, the directories that were removed first are forgotten. */
const DIRECTORIES_MAX = 10_000;
const BROKER = CONFIG_RESOURCE_TYPES.broker;

/** The cordon decides whether a node is leaving, because Kafka's tools set and lift only that. */
export function stageOf(configs: ConfigsImage, id: NodeId): DecommissionStage {
  if (!isCordoned(configs, id)) return 'none';
  return (configs.of(BROKER, STAGES).get(String(id)) ?? 'leaving') as DecommissionStage;
}

/** The records that put a node in a stage, with its cordon. */
export function stageRecords(configs: ConfigsImage, id: NodeId, stage: DecommissionStage): ConfigRecord[] {
  return [
    configRecord(STAGES, String(id), stage === 'none' ? null : stage),
    configRecord(String(id), CORDONED_DIRS, stage === 'none' ? null : ALL_DIRS),
  ].filter(({ resourceName, name, value }) => value !== (configs.of(BROKER, resourceName).get(name) ?? null));
}

export function isRemovedDirectory(configs: ConfigsImage, directory: Uuid): boolean {
  return configs.of(BROKER, DIRECTORIES).has(directory);
}

/** The records that mark a broker's directories as removed. */
export function removedDirectoryRecords(configs: ConfigsImage, { id, logDirs }: BrokerImage): ConfigRecord[] {
  const known = [...configs.of(BROKER, DIRECTORIES).keys()];
  const forgotten = known.slice(0, Math.max(0, known.length + logDirs.length - DIRECTORIES_MAX));
  return [
    ...forgotten.map((directory) => configRecord(DIRECTORIES, directory, null)),
    ...logDirs.map((directory) => configRecord(DIRECTORIES, directory, String(id))),
  ];
}

/** The records that end every decommission, and admit every directory. */
export function resetRecords(configs: ConfigsImage): ConfigRecord[] {
  return [
    ...[...configs.of(BROKER, STAGES).keys()].flatMap((id) => stageRecords(configs, Number(id) as NodeId, 'none')),
    ...[...configs.of(BROKER, DIRECTORIES).keys()].map((directory) => configRecord(DIRECTORIES, directory, null)),
  ];
}

/** Drops decommissions and cordons from the snapshot that founds a new cluster, which may need any surviving node. */
export function withoutDecommissions(snapshot: readonly MetadataRecord[]): MetadataRecord[] {
  const isDropped = ({ resourceType, resourceName, name }: ConfigRecord): boolean =>
    resourceType === BROKER && (resourceName === STAGES || resourceName === DIRECTORIES || name === CORDONED_DIRS);
  return snapshot.filter((record) => record.kind !== 'config' || !isDropped(record));
}

function configRecord(resourceName: string, name: string, value: string | null): ConfigRecord {
  return { kind: 'config', resourceType: BROKER, resourceName, name, value };
}
