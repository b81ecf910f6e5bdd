import { type ChildProcessByStdio, execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { until } from '@trunkline/test-support';
import { volumesUnavailableReason } from '../cluster/volume.js';

export type FileSystem = 'ext4' | 'xfs';

/** What a cut leaves of the writes that the disk had not flushed. */
export interface Survival {
  readonly pieceBytes: number;
  readonly percent: number;
}

/** Debian installs fusepy into its own Python, which may not be the first one on the PATH. */
const PYTHON = '/usr/bin/python3';
/** Only the parts that are written take memory. */
const SIZE_BYTES = 2 * 1024 ** 3;
export const SURVIVALS: readonly Survival[] = [
  { pieceBytes: 512, percent: 50 },
  { pieceBytes: 512, percent: 90 },
  { pieceBytes: 4_096, percent: 50 },
  { pieceBytes: 4_096, percent: 0 },
  { pieceBytes: 4_096, percent: 100 },
];
const FORMAT_OPTIONS = {
  ext4: ['-q', '-F', '-b', '4096', '-E', 'nodiscard,assume_storage_prezeroed=1'],
  xfs: ['-q', '-f', '-K'],
};

const run = promisify(execFile);

/** A real file system on the mock disk of `mock_disk.py`, whose power a test can cut. */
export class MockVolume {
  readonly #base = mkdtempSync(join(tmpdir(), 'trunkline-power-'));
  readonly #fuseDir = join(this.#base, 'fuse');
  readonly #image = join(this.#fuseDir, 'image');
  readonly dir = join(this.#base, 'volume');
  readonly #disk: ChildProcessByStdio<Writable, Readable, null>;
  readonly #exited: Promise<unknown>;
  #isMounted = false;
  #minPieceBytes = 0;

  /** Call `format` next, and `remove` in any case. */
  constructor(seed: number) {
    for (const dir of [this.#fuseDir, this.dir]) mkdirSync(dir);
    const args = ['test/e2e/power-cut/mock_disk.py', this.#fuseDir, String(SIZE_BYTES), String(seed)];
    this.#disk = spawn(PYTHON, args, { stdio: ['pipe', 'pipe', 'inherit'] });
    this.#disk.stdin.on('error', () => {}); // `#command` reports its exit.
    this.#exited = once(this.#disk, 'exit');
  }

  async format(type: FileSystem): Promise<void> {
    // XFS can fail to replay its own journal onto a block that is torn, and then does not mount.
    if (type === 'xfs') this.#minPieceBytes = 4_096;
    await until('the mock disk is mounted', () => existsSync(this.#image));
    await run(`mkfs.${type}`, [...FORMAT_OPTIONS[type], this.#image]);
    await this.#mount();
  }

  /** No flush succeeds after this. Kill the volume's processes, and then call `restore`. */
  cut(): Promise<void> {
    return this.#command('cut');
  }

  /** Mounts what has survived. A killed process cannot exit during a hung flush, so this waits for the exits itself. */
  async restore(exits: Promise<unknown>, { pieceBytes, percent }: Survival): Promise<void> {
    await this.#command('release');
    await exits;
    await this.#unmount();
    await this.#command(`restore ${Math.max(pieceBytes, this.#minPieceBytes)} ${percent}`);
    await this.#mount();
  }

  async remove(): Promise<void> {
    try {
      await this.#command('release');
      await this.#unmount();
    } finally {
      for (const dir of [this.dir, this.#fuseDir]) spawnSync('umount', ['--lazy', dir]);
      this.#disk.stdin.end();
      await this.#exited;
      rmSync(this.#base, { recursive: true, force: true });
    }
  }

  async #mount(): Promise<void> {
    await run('mount', ['-o', 'loop', this.#image, this.dir]);
    this.#isMounted = true;
  }

  async #unmount(): Promise<void> {
    if (this.#isMounted) await until('the volume is unmounted', () => run('umount', [this.dir]));
    this.#isMounted = false;
    await until('its loop device is free', async () => (await run('losetup', ['-j', this.#image])).stdout === '');
  }

  async #command(line: string): Promise<void> {
    this.#disk.stdin.write(`${line}\n`);
    const isDone = await Promise.race([once(this.#disk.stdout, 'data'), this.#exited.then(() => false)]);
    if (isDone === false) throw new Error('the mock disk has exited');
  }
}

/** Cuts the power of the volumes together, and restores them. `kill` ends their processes, and resolves after the exits. */
export async function cutPower(
  volumes: readonly MockVolume[],
  kill: () => Promise<unknown>,
  survival: () => Survival,
): Promise<void> {
  await Promise.all(volumes.map((volume) => volume.cut()));
  // A server that acknowledges a write before its flush has returned does so now.
  await sleep(100);
  const exits = kill();
  await Promise.all(volumes.map((volume) => volume.restore(exits, survival())));
}

/** The reason why this machine cannot create mock volumes, or undefined if it can. */
export function mockVolumesUnavailableReason(): string | undefined {
  if (!existsSync('/dev/fuse')) return 'this machine has no FUSE';
  if (spawnSync(PYTHON, ['-c', 'import fusepy']).status !== 0) return "Debian's python3-fusepy is not installed";
  if (spawnSync('mkfs.xfs', ['-V']).status !== 0) return "Debian's xfsprogs is not installed";
  return volumesUnavailableReason();
}
