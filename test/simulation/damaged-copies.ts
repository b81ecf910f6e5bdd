import { utf8 } from '@trunkline/kernel';
import type { SimDisk } from '@trunkline/test-support';
import { DATA_DIR, segmentPaths, splitBatches } from './segment-files.js';

/** The ways in which one copy of a partition can be damaged. */
export const DAMAGES = ['short', 'old', 'missing', 'unreadable', 'without its first segment'] as const;
export type Damage = (typeof DAMAGES)[number];

/** The files of a partition's directory, by name. */
export type PartitionFiles = ReadonlyMap<string, Uint8Array>;

export function copyPartitionFiles(disk: SimDisk, partition: string): PartitionFiles {
  const dir = `${DATA_DIR}/${partition}`;
  return new Map(disk.names(dir).map((name) => [name, disk.peek(`${dir}/${name}`).slice()]));
}

/** Durably damages a stopped node's copy of a partition. `earlier` is what an old copy consists of. */
export async function damageCopy(
  disk: SimDisk,
  partition: string,
  damage: Damage,
  earlier: PartitionFiles,
): Promise<void> {
  const dir = `${DATA_DIR}/${partition}`;
  if (damage === 'unreadable') return await overwrite(disk, `${dir}/recovery-point-offset-checkpoint`, utf8('noise'));
  if (damage === 'without its first segment') {
    await disk.remove(segmentPaths(disk, partition)[0]!);
    return await disk.syncDir(dir);
  }
  if (damage === 'short') {
    const path = segmentPaths(disk, partition).findLast((each) => splitBatches(disk.peek(each)).length > 0);
    if (path === undefined) return;
    const batches = splitBatches(disk.peek(path));
    return await overwrite(disk, path, disk.peek(path).slice(0, batches[batches.length >> 1]!.position));
  }
  await disk.remove(dir);
  if (damage === 'old') {
    await disk.makeDir(dir);
    for (const [name, bytes] of earlier) await overwrite(disk, `${dir}/${name}`, bytes);
  }
  await disk.syncDir(DATA_DIR);
}

async function overwrite(disk: SimDisk, path: string, bytes: Uint8Array): Promise<void> {
  const file = await disk.open(path);
  await file.truncate(0);
  await file.write(0, [bytes]);
  await file.sync();
  await file.close();
  await disk.syncDir(path.slice(0, path.lastIndexOf('/')));
}
