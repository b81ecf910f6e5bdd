import type { DiskFile } from '@trunkline/kernel';
import { NodeDisk } from '@trunkline/platform';

/** Real files whose names below `root` are case-insensitive, as on macOS and Windows. Names are stored in lower case. */
export class CaseInsensitiveDisk extends NodeDisk {
  constructor(private readonly root: string) {
    super();
  }

  override open(path: string): Promise<DiskFile> {
    return super.open(this.#fold(path));
  }
  override list(dir: string): Promise<readonly string[]> {
    return super.list(this.#fold(dir));
  }
  override makeDir(dir: string): Promise<void> {
    return super.makeDir(this.#fold(dir));
  }
  override rename(from: string, to: string): Promise<void> {
    return super.rename(this.#fold(from), this.#fold(to));
  }
  override remove(path: string): Promise<void> {
    return super.remove(this.#fold(path));
  }
  override syncDir(dir: string): Promise<void> {
    return super.syncDir(this.#fold(dir));
  }

  #fold(path: string): string {
    return path.startsWith(this.root) ? this.root + path.slice(this.root.length).toLowerCase() : path;
  }
}
