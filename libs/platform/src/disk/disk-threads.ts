import { Deque } from '@trunkline/kernel';

const DEFAULT_POOL_SIZE = 4;
const POOL_SIZE_MAX = 1024;
const DISK_SHARE = 0.75;

/**
 * Limits the threads of Node's pool that wait for a disk. DNS lookups, password hashes and the application's own files
 * use the same pool, and must not stop when a volume does.
 */
class DiskThreads {
  readonly #waiting = new Deque<() => void>();
  #limit: number | undefined;
  #used = 0;

  /** Calls `start` when a thread is free, which may be synchronously. Call `release` when its operation has ended. */
  acquire(start: () => void): void {
    this.#limit ??= Math.max(1, Math.floor(poolSize() * DISK_SHARE));
    if (this.#used >= this.#limit) return this.#waiting.push(start);
    this.#used += 1;
    start();
  }

  release(): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#used -= 1;
    else next();
  }

  /** Runs work that makes one system call at a time. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    await new Promise<void>((resolve) => this.acquire(resolve));
    try {
      return await work();
    } finally {
      this.release();
    }
  }
}

/** Node has no API for the size, so this reads the variable as libuv does. */
function poolSize(): number {
  const text = process.env['UV_THREADPOOL_SIZE'];
  return text === undefined ? DEFAULT_POOL_SIZE : Math.min(Number.parseInt(text, 10) || 1, POOL_SIZE_MAX);
}

/** All disks of the process share it, as they share the pool. */
export const diskThreads: DiskThreads = new DiskThreads();
