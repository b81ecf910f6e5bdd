import { lchownSync, lstatSync, statSync } from 'node:fs';
import { dirname, resolve, sep } from 'node:path';
import { type Disk, type DiskFile, asError, isFirstTime } from '@trunkline/kernel';
import { flockFileOf } from '../lock/take-lock.js';
import { NodeDisk } from './node-disk.js';

/**
 * The disk of a command that changes the data directories `dirs` of a stopped broker. The broker usually runs as its
 * own user, and cannot open files that root owns. If the command runs as root, each new file therefore gets the owner
 * of its directory. `warn` is called once if that fails.
 */
export function offlineDisk(dirs: readonly string[], warn: (message: string) => void): Disk {
  return process.geteuid?.() === 0 ? new OwnerKeepingDisk(dirs, warn) : new NodeDisk();
}

class OwnerKeepingDisk extends NodeDisk {
  readonly #prefixes: readonly string[];
  readonly #warn: (message: string) => void;

  constructor(dirs: readonly string[], warn: (message: string) => void) {
    super();
    this.#prefixes = dirs.map((dir) => resolve(dir) + sep);
    this.#warn = warn;
  }

  override open(name: string): Promise<DiskFile> {
    return this.#creating([name], () => super.open(name));
  }

  override makeDir(dir: string, mode?: number): Promise<void> {
    return this.#creating([dir], () => super.makeDir(dir, mode));
  }

  override lock(name: string): ReturnType<Disk['lock']> {
    return this.#creating([name, flockFileOf(name)], () => super.lock(name));
  }

  override async rename(from: string, to: string): Promise<void> {
    for (const name of [from, to]) this.#rejectLinks(dirname(name));
    await super.rename(from, to);
  }

  override async remove(name: string): Promise<void> {
    this.#rejectLinks(dirname(name));
    await super.remove(name);
  }

  async #creating<T>(names: readonly string[], operation: () => Promise<T>): Promise<T> {
    for (const name of names) this.#rejectLinks(name);
    const missing = names.filter((name) => !exists(name));
    try {
      return await operation();
    } finally {
      for (const name of missing.filter(exists)) this.#inheritOwner(resolve(name));
    }
  }

  /**
   * Throws if a path in a data directory leads through a symbolic link in a directory that root does not own. Such a
   * link would let another user choose which files root changes.
   */
  #rejectLinks(name: string): void {
    for (let path = resolve(name); this.#prefixes.some((prefix) => path.startsWith(prefix)); path = dirname(path)) {
      if (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() !== true) continue;
      const { uid } = statSync(dirname(path));
      if (uid === 0) continue;
      const message = `${path} is a symbolic link, which root does not follow; run the command as the directory's owner (user ${uid})`;
      throw Object.assign(new Error(message), { code: 'ELOOP', path });
    }
  }

  #inheritOwner(path: string): void {
    const { uid, gid } = statSync(dirname(path));
    if (uid === 0) return;
    try {
      lchownSync(path, uid, gid);
    } catch (reason) {
      if (!isFirstTime(this)) return;
      const advice = `before you start the broker, run "chown -R ${uid}:${gid}" on its data directory`;
      this.#warn(`cannot give new files the directory's owner (${asError(reason).message}); ${advice}`);
    }
  }
}

function exists(name: string): boolean {
  return lstatSync(name, { throwIfNoEntry: false }) !== undefined;
}
