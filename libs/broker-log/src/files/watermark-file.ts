import { type Disk, type Epoch, type Offset, offset } from '@trunkline/kernel';
import { checkpointNumber, formatCheckpoint, parseCheckpoint, readWhole, replaceFile } from './checkpoint-file.js';
import type { LogIdentity } from '../log-options.js';

/** Like Kafka's replication-offset-checkpoint, but keyed by topic id, so that a recreated topic does not match. */
const WATERMARK_FILE = 'watermark-checkpoint';

/** The offsets that a checkpoint stores for a partition. */
export interface SavedOffsets {
  readonly highWatermark: Offset;
  /** The durable end of the log. A follower must lower it before it truncates. */
  readonly endOffset?: Offset | undefined;
  /** The leader epoch of the record before `endOffset`. */
  readonly lastEpoch?: Epoch | undefined;
}

/** The last known high watermark of a partition. */
export interface KnownWatermark extends SavedOffsets {
  readonly identity: LogIdentity;
}

/** Reads the checkpointed high watermarks, if there are any. Rejects if the file is damaged. */
export async function readWatermarks(disk: Disk, dir: string): Promise<Map<string, SavedOffsets>> {
  const watermarks = new Map<string, SavedOffsets>();
  if (!(await disk.list(dir)).includes(WATERMARK_FILE)) return watermarks;
  const path = `${dir}/${WATERMARK_FILE}`;
  for (const row of parseCheckpoint(await readWhole(disk, path), path)) {
    const [topicId = '', partition = '', watermark, end, epoch] = row.split(' ');
    watermarks.set(`${topicId} ${partition}`, {
      highWatermark: offset(checkpointNumber(watermark, path)),
      endOffset: end === undefined ? undefined : offset(checkpointNumber(end, path)),
      lastEpoch: epoch === undefined ? undefined : (checkpointNumber(epoch, path) as Epoch),
    });
  }
  return watermarks;
}

/** Writes the checkpoint of one data directory, one write at a time, and only if a watermark has changed. */
export class WatermarkWriter {
  /** The rows of the file; undefined after a failed write. */
  #written: string | undefined;
  #writing: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly disk: Disk,
    private readonly dir: string,
    stored: ReadonlyMap<string, SavedOffsets> | undefined,
  ) {
    this.#written = stored && Array.from(stored, ([key, saved]) => rowOf(key, saved)).join();
  }

  write(known: readonly KnownWatermark[]): Promise<void> {
    const rows = known.map((saved) => rowOf(watermarkKey(saved.identity), saved));
    const writing = this.#writing.then(async () => {
      const text = rows.join();
      if (text === this.#written) return;
      this.#written = undefined;
      await replaceFile(this.disk, this.dir, WATERMARK_FILE, formatCheckpoint(rows));
      this.#written = text;
    });
    this.#writing = writing.catch(() => {}); // The caller gets the error.
    return writing;
  }
}

function rowOf(key: string, { highWatermark, endOffset, lastEpoch }: SavedOffsets): string {
  return [key, highWatermark, endOffset, lastEpoch].filter((column) => column !== undefined).join(' ');
}

export function watermarkKey({ topicId, partition }: Pick<LogIdentity, 'topicId' | 'partition'>): string {
  return `${topicId} ${partition}`;
}
