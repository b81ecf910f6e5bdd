// Writes the snapshots of a released commit into `released/`: `node test/upgrade/api/write-snapshots.mjs COMMIT`.
import { writeFileSync } from 'node:fs';
import { SourceTree } from '../release.mjs';
import { programsOf } from './programs.mjs';
import { snapshotOf } from './snapshot.mjs';

const [commit] = process.argv.slice(2);
if (commit === undefined) throw new Error('usage: write-snapshots.mjs COMMIT');

/** Fails if the file exists, because the snapshot of a release never changes. */
function write(name, snapshot) {
  const text = `${JSON.stringify(snapshot, undefined, 2)}\n`;
  writeFileSync(new URL(`released/${name}.json`, import.meta.url), text, { flag: 'wx' });
}

const release = SourceTree.released(commit);
try {
  const programs = await programsOf(release);
  write(
    commit,
    snapshotOf(release.root, (entry) => /^trunkline(\/|$)/.test(entry)),
  );
  write(`${commit}-programs`, programs);
} finally {
  release.close();
}
