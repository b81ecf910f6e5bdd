import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readdirSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RandomInt } from '../cluster/random.js';

/** Damages a partition's directory, given its segments in order. Returns false if it does not apply. */
type Damage = (dir: string, segments: readonly string[], earlier: string, random: RandomInt) => boolean | void;

const DAMAGES: Readonly<Record<string, Damage>> = {
  short(_dir, segments, _earlier, random) {
    const last = segments.at(-1)!;
    truncateSync(last, random(statSync(last).size + 1));
  },
  old(dir, _segments, earlier) {
    if (!existsSync(earlier)) return false;
    rmSync(dir, { recursive: true });
    return cpSync(earlier, dir, { recursive: true });
  },
  missing: (dir) => rmSync(dir, { recursive: true }),
  unreadable(_dir, segments) {
    const last = segments.at(-1)!;
    writeFileSync(last, Buffer.alloc(statSync(last).size, 'garbage'));
  },
  'without its oldest segment': (_dir, segments) => segments.length > 1 && rmSync(segments[0]!),
};

/**
 * Damages about a third of the partitions of a stopped node, and returns what it did. It saves some of the others in
 * `savedDir`, from which a later call can restore them as old copies. The metadata log stays intact.
 */
export function damageCopies(dataDir: string, savedDir: string, random: RandomInt): string[] {
  const done: string[] = [];
  for (const name of readdirSync(dataDir).filter((each) => /^(?!__cluster_metadata).+-\d+$/.test(each))) {
    const [dir, earlier] = [join(dataDir, name), join(savedDir, name)];
    const files = readdirSync(dir).filter((file) => file.endsWith('.log'));
    const segments = files.toSorted().map((file) => join(dir, file));
    const choice = random(3);
    if (choice === 0 && segments.length > 0) {
      const [kind, damage] = Object.entries(DAMAGES)[random(Object.keys(DAMAGES).length)]!;
      if (damage(dir, segments, earlier, random) !== false) done.push(`${name} ${kind}`);
    } else if (choice === 1) {
      rmSync(earlier, { recursive: true, force: true });
      cpSync(dir, earlier, { recursive: true });
    }
  }
  execFileSync('sync', ['--file-system', dataDir]);
  return done;
}
