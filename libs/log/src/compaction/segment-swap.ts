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
 */
export async function swapSegments(
  { options: { disk, dir }, chain, reader, tail }: CompactedLog,
  sources: readonly Segment[],
  replacement: ReplacementSegment,
  endOffset: number,
): Promise<void> {
  const { baseOffset } = replacement.segment;
  await reader.whileReplacing(async () => {
    for (const source of sources) await source.close();
    for (const suffix of [SUFFIX.offsets, SUFFIX.times, SUFFIX.transactions]) {
      await disk.remove(`${dir}/${fileName(baseOffset, suffix)}`);
    }
    await disk.syncDir(dir);
    await replacement.publish(SUFFIX.log);
    await disk.syncDir(dir);
    await replacement.publish(SUFFIX.offsets);
    await replacement.publish(SUFFIX.times);
    chain.replace(sources, replacement.segment);
    tail.dropBefore(endOffset);
  });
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
