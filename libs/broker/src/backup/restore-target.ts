import { type Disk, fromUtf8, systemCode, utf8 } from '@trunkline/kernel';
import { readWhole, replaceFile } from '@trunkline/broker-log';
import { type MetaProperties, formatDirectory } from '@trunkline/broker-metadata';
import { BackupError } from './backup-error.js';

const LOCK = '.lock';
const META = 'meta.properties';
const STAGING = '.restore';
/** Every release rejects this `meta.properties`, and prints the value. So no broker starts on half of a restore. */
const UNFINISHED = 'version=unfinished restore: run the restore again\n';
/** What a new volume or an emptied directory may contain, or a restore that was interrupted before its first step. */
const IGNORED: ReadonlySet<string> = new Set([LOCK, '.gitignore', 'lost+found', `${META}.tmp`]);

/** Rejects with a {@link BackupError} unless `dir` is missing, is empty or holds an unfinished restore. */
export async function requireUnused(disk: Disk, dir: string): Promise<void> {
  const names = await disk.list(dir).catch((reason: unknown): readonly string[] => {
    if (systemCode(reason) === 'ENOENT') return [];
    throw reason;
  });
  const used = names.find((name) => !IGNORED.has(name) && !name.startsWith(`${LOCK}.`));
  if (used === undefined) return;
  if (names.includes(META) && fromUtf8(await readWhole(disk, `${dir}/${META}`)) === UNFINISHED) return;
  throw new BackupError(`${dir} is not empty (it contains ${used}); restore into a new or empty directory`);
}

/** Locks an unused directory and lets `fill` write its logs. It becomes a data directory in one last, atomic step. */
export async function fillDirectory(
  disk: Disk,
  dir: string,
  identity: MetaProperties,
  fill: () => Promise<void>,
): Promise<void> {
  await disk.makeDir(dir);
  const lock = await disk.lock(`${dir}/${LOCK}`).catch((reason: unknown) => {
    throw systemCode(reason) === 'ELOCKED' ? new BackupError(`${dir} is in use by another process`) : reason;
  });
  try {
    await requireUnused(disk, dir);
    await replaceFile(disk, dir, META, utf8(UNFINISHED));
    for (const name of await disk.list(dir)) {
      if (name === STAGING || /-\d+$/.test(name)) await disk.remove(`${dir}/${name}`);
    }
    await fill();
    await formatDirectory(disk, `${dir}/${STAGING}`, identity);
    await disk.rename(`${dir}/${STAGING}/${META}`, `${dir}/${META}`);
    await disk.remove(`${dir}/${STAGING}`);
    await disk.syncDir(dir);
  } finally {
    await lock.release();
  }
}
