import { type Disk, type Offset, offset } from '@trunkline/kernel';
import { checkpointNumber, formatCheckpoint, parseCheckpoint, readWhole, replaceFile } from './checkpoint-file.js';
import type { LogIdentity } from '../log-options.js';

/** Like Kafka's replication-offset-checkpoint, but keyed by topic id, so that a recreated topic does not match. */
const WATERMARK_FILE = 'watermark-checkpoint';

/** The last known high watermark of a partition. */
export interface KnownWatermark {
  readonly identity: LogIdentity;
  readonly highWatermark: Offset;
}

/** Reads the checkpointed high watermarks, if there are any. Rejects if the file is damaged. */
export async function readWatermarks(disk: Disk, dir: string): Promise<Map<string, Offset>> {
  const watermarks = new Map<string, Offset>();
  if (!(await disk.list(dir)).includes(WATERMARK_FILE)) return watermarks;
  const path = `${dir}/${WATERMARK_FILE}`;
  for (const row of parseCheckpoint(await readWhole(disk, path), path)) {
    const [topicId = '', partition = '', watermark] = row.split(' ');
    watermarks.set(`${topicId} ${partition}`, offset(checkpointNumber(watermark, path)));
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
    stored: ReadonlyMap<string, Offset> | undefined,
  ) {
    this.#written = stored && Array.from(stored, ([key, watermark]) => `${key} ${watermark}`).join();
  }

  write(known: readonly KnownWatermark[]): Promise<void> {
    const rows = known.map(({ identity, highWatermark }) => `${watermarkKey(identity)} ${highWatermark}`);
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

export function watermarkKey({ topicId, partition }: Pick<LogIdentity, 'topicId' | 'partition'>): string {
  return `${topicId} ${partition}`;
}
