import { spawnSync } from 'node:child_process';
import { closeSync, mkdirSync, mkdtempSync, openSync, rmSync, statfsSync, truncateSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Enough for several minutes of writes plus the broker's disk reserve. */
const SIZE_BYTES = 512 * 1024 * 1024;
/** The last bytes are written instead of allocated, because the file system needs an unknown amount for itself. */
const LAST_BYTES = 1024 * 1024;
const BLOCK_BYTES = 4096;
const FILLER = 'filler';

/** A file system in an image file on a loop device, so that a test can fill it. */
export class Volume {
  /** Creates the file system and mounts it at `dir`. Throws the tool's error message if that is not permitted. */
  constructor(
    readonly dir: string,
    private readonly image: string,
  ) {
    mkdirSync(dir, { recursive: true });
    closeSync(openSync(image, 'w'));
    truncateSync(image, SIZE_BYTES);
    run('mkfs.ext4', '-q', '-F', '-m', '0', image);
    run('mount', '-o', 'loop', image, dir);
  }

  /** Fills the volume except for `leftBytes`. With 0, the next block allocation fails with `ENOSPC`. */
  fill(leftBytes: number): void {
    const { bavail, bsize } = statfsSync(this.dir);
    const path = join(this.dir, FILLER);
    // Allocate without writing, because a disk that is busy with the filler would be a different fault.
    const allocatedBytes = bavail * bsize - Math.max(leftBytes, LAST_BYTES);
    run('fallocate', '--length', String(allocatedBytes), path);
    if (leftBytes === 0) fillRemainder(path);
  }

  freeSpace(): void {
    rmSync(join(this.dir, FILLER), { force: true });
  }

  /** Unmounts lazily, because a process that was just killed may still have a file open. */
  remove(): void {
    spawnSync('umount', ['-l', this.dir]);
    rmSync(this.image, { force: true });
  }
}

/** The reason why this machine cannot create volumes, or undefined if it can. */
export function volumesUnavailableReason(): string | undefined {
  const dir = mkdtempSync(join(tmpdir(), 'trunkline-volume-'));
  try {
    new Volume(join(dir, 'mounted'), join(dir, 'image')).remove();
    return undefined;
  } catch (reason) {
    return (reason as Error).message;
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

/** Appends to a file until no free block is left. */
function fillRemainder(path: string): void {
  const file = openSync(path, 'a');
  const block = Buffer.alloc(BLOCK_BYTES, 1);
  try {
    for (;;) writeSync(file, block);
  } catch (reason) {
    if ((reason as NodeJS.ErrnoException).code !== 'ENOSPC') throw reason;
  } finally {
    closeSync(file);
  }
}

function run(command: string, ...args: readonly string[]): void {
  const { error, status, stderr } = spawnSync(command, args, { encoding: 'utf8' });
  if (error !== undefined) throw new Error(`could not run ${command}: ${error.message}`);
  if (status !== 0) throw new Error(`${command}: ${stderr.trim().split('\n')[0] ?? `exited with code ${status}`}`);
}
