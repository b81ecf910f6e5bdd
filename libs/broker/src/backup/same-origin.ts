import type { Crc32c, Uuid } from '@trunkline/kernel';
import { decodeSnapshot, firstDirectoryId } from '@trunkline/broker-metadata';
import { BackupError } from './backup-error.js';
import type { Manifest } from './manifest.js';
import type { BackupDependencies, Cut } from './ports.js';
import { intactManifests, readChunk } from './repository.js';

const ADVICE = 'use another location, or restore the broker first';
const REBUILT_ADVICE =
  'its quorum was rebuilt, so use a new location, and keep this one for any records that were lost';

/**
 * Rejects unless the cut continues a history that the location holds. Otherwise the backups of a blank replacement would
 * soon have the only useful ones pruned. A cluster id can be configured, but the ids of topics and directories are random.
 */
export async function requireSameOrigin(
  deps: BackupDependencies,
  keys: ReadonlySet<string>,
  latest: Manifest,
  cut: Cut,
): Promise<void> {
  const held = `this location holds backups of cluster ${latest.clusterId}`;
  const topicIds = new Set(cut.logs.map(({ topicId }) => topicId));
  const sharesTopic = ({ logs }: Manifest): boolean => logs.some(({ topicId }) => topicIds.has(topicId));
  if (latest.clusterId !== cut.clusterId) {
    const advice = sharesTopic(latest) ? REBUILT_ADVICE : ADVICE;
    throw new BackupError(`${held}, but the broker belongs to cluster ${cut.clusterId}; ${advice}`);
  }
  if (sharesTopic(latest)) return;
  let hasTopics = false;
  for await (const manifest of intactManifests(deps, keys)) {
    if (sharesTopic(manifest)) return; // The broker was restored from this backup.
    hasTopics ||= manifest.logs.length > 0;
  }
  if (!hasTopics) return;
  const before = directoryIds(await readChunk(deps, latest.metadata, 'the metadata'), cut.clusterId, deps.crc32c);
  const now = directoryIds(cut.metadata, cut.clusterId, deps.crc32c);
  if (now.some((id) => before.includes(id))) return; // Its topics were deleted on purpose.
  throw new BackupError(`${held}, but the broker has none of their topics, and may have lost its data; ${ADVICE}`);
}

/** Leaves out the first directory of an initial voter, whose id is derived from the cluster id. */
function directoryIds(snapshot: Uint8Array, clusterId: string, crc32c: Crc32c): readonly Uuid[] {
  return decodeSnapshot(snapshot, crc32c)
    .filter((record) => record.kind === 'register-broker')
    .flatMap(({ brokerId, logDirs }) => logDirs.filter((id) => id !== firstDirectoryId(clusterId, brokerId)));
}
