import { asError } from '@trunkline/kernel';
import { readIdentity } from '../files/log-identity.js';
import type { LogIdentity, LogDependencies } from '../log-options.js';
import { pathExists } from '../files/replica-marks.js';
import { damagedName, isDamagedName, strayName } from './strays.js';

/** A damaged log that was set aside. */
export interface DamagedCopy {
  readonly dir: string;
  readonly identity: LogIdentity;
}

/**
 * The damaged logs of a data directory that were set aside for a repair. They may hold the only readable copy of some
 * records, so nothing removes them until they are released.
 */
export class DamagedCopies {
  readonly #copies = new Set<DamagedCopy>();

  constructor(
    private readonly options: Pick<LogDependencies, 'disk' | 'clock' | 'logger'> & { readonly dir: string },
  ) {}

  get all(): readonly DamagedCopy[] {
    return [...this.#copies];
  }

  /** Finds the copies that an earlier process set aside. */
  async load(): Promise<void> {
    const { disk, logger } = this.options;
    for (const name of await disk.list(this.options.dir)) {
      if (!name.endsWith('-damaged')) continue;
      const dir = `${this.options.dir}/${name}`;
      try {
        const identity = await readIdentity(disk, dir);
        if (identity !== undefined && isDamagedName(name, identity)) this.#copies.add({ dir, identity });
      } catch (reason) {
        logger.warn('cannot identify a damaged log directory; leaving it unchanged', {
          dir,
          why: asError(reason).message,
        });
      }
    }
  }

  /** Renames the closed log in `from`, and returns its new path. Durable when it resolves. */
  async add(from: string, identity: LogIdentity): Promise<string> {
    const { disk, clock, dir: parent } = this.options;
    const dir = `${parent}/${damagedName(identity, clock.nowMs())}`;
    await disk.rename(from, dir);
    this.#copies.add({ dir, identity });
    await disk.syncDir(parent);
    return dir;
  }

  /** Turns a copy into a stray, which is removed after `strayRetentionMs`. */
  async release(copy: DamagedCopy): Promise<void> {
    const { disk, clock, dir: parent } = this.options;
    if (await pathExists(disk, copy.dir))
      await disk.rename(copy.dir, `${parent}/${strayName(copy.identity, clock.nowMs())}`);
    this.#copies.delete(copy);
  }
}
