import { type Offset } from '@trunkline/kernel';
import { readWhole } from '../files/checkpoint-file.js';
import { fileName, offsetOfName, SUFFIX } from '../files/log-files.js';
import type { LogDependencies } from '../log-options.js';
import { decodeSnapshot } from './producer-snapshot.js';
import type { ProducerState } from './producer-state.js';
import type { Segment } from '../segment/segment.js';
import { type ReadRules, spanAt, verifiedBatches } from '../segment/segment-read.js';

/** Loads the producer snapshot at offset `at`. Returns false if it is missing or invalid. */
export async function loadSnapshot(
  deps: LogDependencies,
  dir: string,
  names: ReadonlySet<string>,
  at: number,
  producers: ProducerState,
): Promise<boolean> {
  const name = fileName(at, SUFFIX.producers);
  if (!names.has(name)) return false;
  const snapshot = decodeSnapshot(await readWhole(deps.disk, `${dir}/${name}`), deps.crc32c);
  if (snapshot === undefined) return false;
  producers.load(snapshot, at);
  return true;
}

/**
 * Restores the producer state at the base offset of segment `last`, from the newest valid snapshot at or before that
 * offset and the batches after it. Later snapshots are removed, because other records may be written at their offsets.
 */
export async function restoreProducers(
  deps: LogDependencies,
  dir: string,
  segments: readonly Segment[],
  last: number,
  producers: ProducerState,
  rules: ReadRules,
): Promise<void> {
  const base = segments[last]!.baseOffset;
  const names = new Set(await deps.disk.list(dir));
  producers.clear();
  let from: number = segments[0]!.baseOffset;
  for (const at of snapshotsIn(names).toReversed()) {
    if (at > base) await deps.disk.remove(`${dir}/${fileName(at, SUFFIX.producers)}`);
    else if (await loadSnapshot(deps, dir, names, at, producers)) {
      from = at;
      break;
    }
  }
  const nowMs = deps.clock.nowMs();
  for (let index = 0; index < last; index++) {
    const segment = segments[index]!;
    if (segments[index + 1]!.baseOffset <= from) continue;
    for await (const { batch } of verifiedBatches(spanAt(segments, index, base), from, rules)) {
      if (batch.baseOffset >= from && batch.hasProducerId) producers.apply(batch, nowMs);
    }
    segment.unloadIndexes();
  }
}

/** Returns the offsets of the snapshots among `names`, in ascending order. */
export function snapshotsIn(names: Iterable<string>): Offset[] {
  const found: Offset[] = [];
  for (const name of names) {
    const at = offsetOfName(name, SUFFIX.producers);
    if (at !== undefined) found.push(at);
  }
  return found.sort((left, right) => left - right);
}
