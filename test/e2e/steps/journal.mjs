// One append-only file for each video or order. It outlives a killed process, and stands for the app's database too.
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export class Journal {
  /** The process kills itself as soon as it has written the entry `killAt`. */
  constructor(folder, killAt) {
    this.folder = folder;
    this.killAt = killAt;
  }

  write(id, entry) {
    appendFileSync(join(this.folder, id), `${entry}\n`);
    if (entry === this.killAt) process.kill(process.pid, 'SIGKILL');
  }

  /** The entries that start with `prefix`, without it. */
  read(id, prefix = '') {
    const file = join(this.folder, id);
    const entries = existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : [];
    return entries.filter((entry) => entry.startsWith(prefix)).map((entry) => entry.slice(prefix.length));
  }

  has(id, entry) {
    return this.read(id).includes(entry);
  }
}
