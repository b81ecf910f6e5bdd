import type { Disk, Offset } from '@trunkline/kernel';
import { DamagedLog } from '../damaged-log.js';
import { fileName, MARKER_GUARD_FILE, offsetOfWrittenMarker, SUFFIX, writtenMarkerName } from '../files/log-files.js';

/**
 * An empty file which proves that a segment has received records, until the recovery point enters the segment and
 * proves it too. It is created after the segment's name is durable, and durably removed before the segment is. No crash
 * can therefore leave it without its segment.
 */
export class WrittenMarker {
  /** Defined from the start of the marker's creation until its removal. */
  #creation: Promise<void> | undefined;

  constructor(
    private readonly disk: Disk,
    private readonly dir: string,
    private readonly baseOffset: Offset,
  ) {}

  get exists(): boolean {
    return this.#creation !== undefined;
  }

  /** Resolves when a creation in progress is durable. */
  get durable(): Promise<void> | undefined {
    return this.#creation;
  }

  /** Takes over the file of an earlier process. */
  adopt(): void {
    this.#creation = Promise.resolve();
  }

  /** Creates the file unless it exists. `syncSegmentName` must make the segment's directory entry durable. */
  create(syncSegmentName: () => Promise<void>): Promise<void> {
    return (this.#creation ??= this.#create(syncSegmentName));
  }

  /** Removes the file. The caller syncs the directory before it removes the segment. */
  async remove(): Promise<void> {
    await this.#creation?.catch(() => {}); // The failure was reported to the caller of `create`.
    await this.disk.remove(this.#path);
    this.#creation = undefined;
  }

  get #path(): string {
    return `${this.dir}/${writtenMarkerName(this.baseOffset)}`;
  }

  async #create(syncSegmentName: () => Promise<void>): Promise<void> {
    await syncSegmentName();
    for (const path of [`${this.dir}/${MARKER_GUARD_FILE}`, this.#path]) await (await this.disk.open(path)).close();
    await this.disk.syncDir(this.dir);
  }
}

/** Returns the base offsets that have a valid marker among `names`, in ascending order. */
export function markedOffsets(names: ReadonlySet<string>, recoveryPoint: number): readonly Offset[] {
  if (!names.has(MARKER_GUARD_FILE)) return [];
  const marked = [...names].flatMap((name) => offsetOfWrittenMarker(name) ?? []);
  return marked.filter((base) => base >= recoveryPoint).toSorted((a, b) => a - b);
}

/**
 * Returns the base offset of the first segment from the recovery point on that has a marker among `names`, but no file.
 * A segment before `firstBase` is not reported, because the log can continue without it.
 */
export function findVanishedSegment(
  names: ReadonlySet<string>,
  recoveryPoint: number,
  firstBase = 0,
): Offset | undefined {
  return markedOffsets(names, recoveryPoint).find(
    (base) => base >= firstBase && !names.has(fileName(base, SUFFIX.log)),
  );
}

/** Creates the error for a segment that `findVanishedSegment` found. `partition` is a name such as `orders-0`. */
export function vanishedSegmentError(dir: string, partition: string, base: Offset): DamagedLog {
  return new DamagedLog(
    `${dir}/${fileName(base, SUFFIX.log)} has vanished: the records of ${partition} from offset ${base} on are missing`,
    `Restore the file from a backup, or remove ${writtenMarkerName(base)} from its directory, which discards those ` +
      'records and reuses their offsets; then restart the broker',
  );
}
