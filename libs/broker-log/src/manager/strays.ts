import { asError } from '@trunkline/kernel';
import { isLogFile } from '../files/log-files.js';
import { readIdentity } from '../files/log-identity.js';
import type { LogIdentity, LogDependencies } from '../log-options.js';

type StrayContext = Pick<LogDependencies, 'disk' | 'clock' | 'logger'>;

/** Topic, partition and topic id, then the time it was set aside. Names from early versions have no time. */
const STRAY = /^(.+-\d+\.[\w-]{22})(?:\.(\d{1,16}))?-stray$/;
const DAMAGED = /^(.+-\d+\.[\w-]{22})\.\d{1,16}-damaged$/;
const DELETED = /^(.+-\d+\.[\w-]{22})-delete$/;
/** File names are limited to 255 bytes, and a topic name may have 249. */
const TOPIC_PART_LENGTH_MAX = 180;

/** The name of a log directory that is missing from the metadata, set aside at `sinceMs` (since 1970). */
export function strayName(identity: LogIdentity, sinceMs: number): string {
  return `${uniqueName(identity)}.${sinceMs}-stray`;
}

/** The name of a damaged log's directory, set aside at `sinceMs` (since 1970) while its replica is repaired. */
export function damagedName(identity: LogIdentity, sinceMs: number): string {
  return `${uniqueName(identity)}.${sinceMs}-damaged`;
}

/** Whether {@link damagedName} gave this name to that partition. */
export function isDamagedName(name: string, identity: LogIdentity): boolean {
  return DAMAGED.exec(name)?.[1] === uniqueName(identity);
}

/** The name of a log directory between its deletion and the removal of its files. */
export function deletedName(identity: LogIdentity): string {
  return `${uniqueName(identity)}-delete`;
}

/** Removes the directories of deletions that a crash interrupted. */
export async function removeDeleted(context: StrayContext, dir: string): Promise<void> {
  for (const name of await context.disk.list(dir)) {
    const unique = DELETED.exec(name)?.[1];
    if (unique === undefined) continue;
    const path = `${dir}/${name}`;
    try {
      if (await isNamedByBroker(context, path, unique)) await context.disk.remove(path);
    } catch (reason) {
      context.logger.warn('cannot remove the directory of a deleted partition', {
        dir: path,
        why: asError(reason).message,
      });
    }
  }
}

/**
 * Removes the strays that were set aside at least `keptMs` ago. A stray with no timestamp or a future one is timed from
 * now. A failed removal is logged. Rejects only if `dir` cannot be read.
 */
export async function removeOldStrays(context: StrayContext, dir: string, keptMs: number): Promise<void> {
  const { disk, clock, logger } = context;
  for (const name of await disk.list(dir)) {
    const [, unique, since] = STRAY.exec(name) ?? [];
    if (unique === undefined) continue;
    const path = `${dir}/${name}`;
    const nowMs = clock.nowMs();
    const sinceMs = Number(since ?? Number.POSITIVE_INFINITY);
    if (sinceMs <= nowMs && nowMs - sinceMs < keptMs) continue;
    try {
      if (!(await isNamedByBroker(context, path, unique))) continue;
      if (sinceMs > nowMs) await disk.rename(path, `${dir}/${unique}.${nowMs}-stray`);
      else {
        await disk.remove(path);
        logger.info('removed an expired stray log directory', { dir: path, keptMs });
      }
    } catch (reason) {
      logger.warn('cannot remove a stray log directory', { dir: path, why: asError(reason).message });
    }
  }
}

function uniqueName({ topic, partition, topicId }: LogIdentity): string {
  return `${topic.slice(0, TOPIC_PART_LENGTH_MAX)}-${partition}.${topicId}`;
}

/**
 * Whether the directory's content matches its name. An interrupted removal may have left only some of the log's files.
 */
async function isNamedByBroker({ disk }: StrayContext, path: string, unique: string): Promise<boolean> {
  const identity = await readIdentity(disk, path);
  return identity === undefined ? (await disk.list(path)).every(isLogFile) : uniqueName(identity) === unique;
}
