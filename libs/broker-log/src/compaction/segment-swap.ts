import { type DiskFile, systemCode } from '@trunkline/kernel';
import type { CompactedLog } from './compacted-log.js';
import type { ReplacementSegment } from './replacement-segment.js';
import { fileName, offsetOfName, SUFFIX } from '../files/log-files.js';
import type { Segment } from '../segment/segment.js';

/**
 * Replaces consecutive segments, which end at `endOffset`, with their finished copy. Call it from the maintenance queue.
 *
 * The commit point is the rename of the copy over the first segment. Indexes are absent around it, so that none can
 * describe the wrong file; after a crash they are rebuilt. The other segments are removed last, and after a crash the
 * loader removes them because the first segment covers them.
 *
 * Reads wait only for the rename. Before and after it, they use indexes in memory.
 */
export async function swapSegments(
  log: CompactedLog,
  sources: readonly Segment[],
  replacement: ReplacementSegment,
  endOffset: number,
): Promise<void> {
  const { disk, dir } = log.options;
  const first = sources[0]!;
  await Promise.allSettled([first.offsets(), first.times()]); // A damaged index is about to be replaced anyway.
  // Freeing a large file takes hundreds of milliseconds. This handle moves that work out of the rename.
  const oldFile = await disk.open(first.path);
  try {
    for (const suffix of [SUFFIX.offsets, SUFFIX.times, SUFFIX.transactions]) {
      await disk.remove(`${dir}/${fileName(first.baseOffset, suffix)}`);
    }
    await disk.syncDir(dir);
    await log.reader.whileReplacing(async () => {
      await first.close();
      await publishOver(oldFile, replacement);
      log.chain.replace(sources, replacement.segment);
      log.tail.dropBefore(endOffset);
    });
    for (const source of sources.slice(1)) await source.close();
    await disk.syncDir(dir);
    await replacement.publish(SUFFIX.offsets);
    await replacement.publish(SUFFIX.times);
    replacement.segment.unloadIndexes();
    await removeBetween(log, first.baseOffset, endOffset);
  } finally {
    await oldFile.close();
  }
}

async function publishOver(oldFile: DiskFile, replacement: ReplacementSegment): Promise<void> {
  try {
    await replacement.publish(SUFFIX.log);
  } catch (reason) {
    if (systemCode(reason) !== 'EPERM') throw reason;
    await oldFile.close(); // Windows does not replace a file that is open.
    await replacement.publish(SUFFIX.log);
  }
}

async function removeBetween(
  { options: { disk, dir } }: CompactedLog,
  baseOffset: number,
  endOffset: number,
): Promise<void> {
  // This includes the producer snapshots that clean shutdowns left inside the range.
  const names = await disk.list(dir);
  for (const suffix of Object.values(SUFFIX).toReversed()) {
    for (const name of names) {
      const at = offsetOfName(name, suffix);
      if (at !== undefined && at > baseOffset && at < endOffset) await disk.remove(`${dir}/${name}`);
    }
  }
  await disk.syncDir(dir);
}
