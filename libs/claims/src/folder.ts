import { type FileHandle, mkdir, open, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { SerialQueue, asError } from '@trunkline/kernel';
import { NodeDisk, nodeRandom, retryWhileBusy } from '@trunkline/platform';
import type { PayloadStore } from './payload-store.js';

/**
 * Stores payloads as files in one directory, which is created if necessary. Every process of the bus must see it, so
 * use a single machine or a shared disk. A payload has been flushed to disk when `put` resolves.
 */
export function folder(path: string): PayloadStore {
  return new FolderStore(path);
}

class FolderStore implements PayloadStore {
  /** Holds the running read and the next one. */
  readonly #reads = new SerialQueue('folder listing', 2);
  readonly #disk = new NodeDisk();
  #created: Promise<unknown> | undefined;
  #nextRead: Promise<readonly string[]> | undefined;

  constructor(private readonly path: string) {}

  async put(key: string, payload: Uint8Array): Promise<void> {
    this.#created ??= mkdir(this.path, { recursive: true, mode: 0o700 });
    await this.#created.catch((reason: unknown) => {
      this.#created = undefined;
      throw reason;
    });
    const target = join(this.path, key);
    const temporary = `${target}.${nodeRandom.uuid()}.new`; // The name is unique because two callers may remove the same payload concurrently.
    try {
      await withFile(temporary, 'wx', async (file) => {
        await file.writeFile(payload);
        await file.sync();
      });
      await this.#disk.rename(temporary, target);
      await this.#disk.syncDir(this.path); // Otherwise a power failure could undo the rename.
    } catch (reason) {
      await rm(temporary, { force: true });
      throw reason;
    }
  }

  async get(key: string, maxBytes: number): Promise<Uint8Array | undefined> {
    try {
      return await withFile(join(this.path, key), 'r', async (file) => {
        const { size } = await file.stat();
        const payload = new Uint8Array(Math.min(size, maxBytes));
        let length = 0;
        while (length < payload.byteLength) {
          const { bytesRead } = await file.read(payload, length, payload.byteLength - length, length);
          if (bytesRead === 0) break;
          length += bytesRead;
        }
        return payload.subarray(0, length);
      });
    } catch (reason) {
      if (!isMissing(reason)) throw reason;
      await readdir(this.path); // Throws if the directory itself is missing: an unmounted disk is an outage, not a lost payload.
      return undefined;
    }
  }

  async delete(key: string): Promise<void> {
    await retryWhileBusy(() => rm(join(this.path, key), { force: true }));
  }

  async list(limit: number, after = ''): Promise<readonly string[]> {
    const keys = await this.#sortedKeys();
    const start = keys.findIndex((key) => key > after);
    return start === -1 ? [] : keys.slice(start, start + limit);
  }

  /** The workers of all queues list at start-up. Callers share the next read: the current one may miss their writes. */
  #sortedKeys(): Promise<readonly string[]> {
    return (this.#nextRead ??= this.#reads.run(async () => {
      this.#nextRead = undefined;
      return (await readdir(this.path)).toSorted();
    }));
  }
}

async function withFile<T>(path: string, flags: string, use: (file: FileHandle) => Promise<T>): Promise<T> {
  const file = await open(path, flags, 0o600);
  try {
    return await use(file);
  } finally {
    await file.close();
  }
}

export function isMissing(reason: unknown): boolean {
  return Reflect.get(asError(reason), 'code') === 'ENOENT';
}
