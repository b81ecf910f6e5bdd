import type { Disk } from '@trunkline/kernel';

const PROBE_FILE = '.write-probe';
const PROBE_BYTES = 256 * 1024;

/** Tests whether a directory accepts writes. The free space of its volume cannot tell, because it ignores quotas. */
export class WriteProbe {
  #running: Promise<void> | undefined;

  constructor(
    private readonly disk: Disk,
    private readonly dir: string,
  ) {}

  /** Writes, syncs and removes a file. Rejects with the disk's error. Concurrent calls share one attempt. */
  run(): Promise<void> {
    this.#running ??= this.#write().finally(() => (this.#running = undefined));
    return this.#running;
  }

  async #write(): Promise<void> {
    const path = `${this.dir}/${PROBE_FILE}`;
    const file = await this.disk.open(path);
    try {
      await file.write(0, [new Uint8Array(PROBE_BYTES).fill(1)]); // Some file systems store no blocks for zeros.
      await file.sync();
    } finally {
      await file.close().finally(() => this.disk.remove(path));
    }
  }
}
