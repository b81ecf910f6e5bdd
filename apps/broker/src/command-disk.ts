import type { Disk } from '@trunkline/kernel';
import { offlineDisk } from '@trunkline/platform';

/** The disk of a command that changes the data directories of a stopped node. */
export function diskOf(dirs: readonly string[]): Disk {
  return offlineDisk(dirs, (message) => void process.stderr.write(`warning: ${message}\n`));
}
