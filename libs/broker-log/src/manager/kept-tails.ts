import type { Offset } from '@trunkline/kernel';
import { batchBaseOffsetAt } from '@trunkline/kafka-records';
import { replaceFile } from '../files/checkpoint-file.js';
import { fileName, IDENTITY_FILE, offsetOfName, SUFFIX } from '../files/log-files.js';
import { formatIdentity, readIdentity } from '../files/log-identity.js';
import { listIfExists, pathExists } from '../files/replica-marks.js';
import type { Log } from '../log.js';
import type { LogDependencies, LogIdentity } from '../log-options.js';
import { strayName } from './strays.js';

/** The limit for all the kept tails of a data directory. */
const KEPT_BYTES_MAX = 256 * 1024 * 1024;
/** Each tail counts as at least this large, which limits their number. */
const CHARGED_BYTES_MIN = 64 * 1024;
const READ_BYTES = 1024 * 1024;

/** Records that were copied from the end of a log before it was truncated. */
export interface KeptTail {
  readonly dir: string;
  readonly identity: LogIdentity;
  readonly sizeBytes: number;
}

/** The directory with the records of a tail, up to `endOffset`. */
export interface KeepResult {
  readonly dir: string;
  readonly endOffset: Offset;
}

type Dependencies = Pick<LogDependencies, 'disk' | 'clock'> & { readonly dir: string };

/**
 * The tails that a data directory keeps for an operator. Each is a stray directory, and expires like any other. It has
 * only an identity and one segment, whereas a log with records always has a marker or a checkpoint too.
 */
export class KeptTails {
  #copying: Promise<unknown> = Promise.resolve();

  /** @param spareBytes The free space above the volume's reserve. */
  constructor(
    private readonly deps: Dependencies,
    private readonly spareBytes: () => number,
  ) {}

  async list(): Promise<readonly KeptTail[]> {
    const { disk, dir: parent } = this.deps;
    const tails: KeptTail[] = [];
    for (const name of await disk.list(parent)) {
      if (!name.endsWith('-stray')) continue;
      const dir = `${parent}/${name}`;
      const [segment = '', ...others] = await listIfExists(disk, dir);
      if (others.join() !== IDENTITY_FILE || offsetOfName(segment, SUFFIX.log) === undefined) continue;
      const identity = await readIdentity(disk, dir);
      const file = await disk.open(`${dir}/${segment}`);
      const sizeBytes = await file.size().finally(() => file.close());
      if (identity !== undefined && sizeBytes > 0) tails.push({ dir, identity, sizeBytes });
    }
    return tails;
  }

  /**
   * Durably copies the batches from `from` on, as far as they fit into the limit and into half of the spare space.
   * Rejects if none fits, or with the error of the disk or the log.
   */
  keep(identity: LogIdentity, log: Log, from: Offset): Promise<KeepResult> {
    const copying = this.#copying.then(() => this.#copy(identity, log, from));
    this.#copying = copying.catch(() => {}); // The caller gets the error.
    return copying;
  }

  async #copy(identity: LogIdentity, log: Log, from: Offset): Promise<KeepResult> {
    const { disk, dir: parent } = this.deps;
    const usedBytes = (await this.list()).reduce((sum, tail) => sum + Math.max(tail.sizeBytes, CHARGED_BYTES_MIN), 0);
    const bytesMax = Math.min(KEPT_BYTES_MAX - usedBytes, this.spareBytes() / 2);
    let read = await log.read(from, log.endOffset, READ_BYTES, true);
    if (read.sizeBytes === 0 || read.sizeBytes > bytesMax) throw new Error(`there is no space for them in ${parent}`);
    const dir = await this.#createDirectory(identity);
    const file = await disk.open(`${dir}/${fileName(batchBaseOffsetAt(read.chunks[0]!, 0), SUFFIX.log)}`);
    let [endOffset, position] = [from, 0];
    try {
      while (read.sizeBytes > 0 && position + read.sizeBytes <= bytesMax) {
        await file.write(position, read.chunks);
        position += read.sizeBytes;
        endOffset = read.nextOffset;
        if (endOffset >= log.endOffset) break;
        read = await log.read(endOffset, log.endOffset, READ_BYTES, true);
      }
      await file.sync();
    } finally {
      await file.close();
    }
    await disk.syncDir(dir);
    await disk.syncDir(parent);
    return { dir, endOffset };
  }

  async #createDirectory(identity: LogIdentity): Promise<string> {
    const { disk, clock, dir: parent } = this.deps;
    let sinceMs = clock.nowMs();
    while (await pathExists(disk, `${parent}/${strayName(identity, sinceMs)}`)) sinceMs -= 1;
    const dir = `${parent}/${strayName(identity, sinceMs)}`;
    await disk.makeDir(dir);
    await replaceFile(disk, dir, IDENTITY_FILE, formatIdentity(identity), false);
    return dir;
  }
}
