// Adds the specs that have changed since the last release to the set `release`.
import { spawnSync } from 'node:child_process';
import { GENERATED_APP, projectOf } from '../../test/jest/spec-paths.mjs';
import { LAST_RELEASE } from '../../test/upgrade/commits.mjs';
import { RELEASE } from './parts.mjs';
import { ownerOf } from './spec-files.mjs';

/** @import { Part } from './parts.mjs' */

/** Empty if Git cannot tell, as in a source archive or a shallow clone. @returns {string[]} */
export function changedSpecs() {
  const pathspecs = ['*.spec.ts', '*.spec.mjs', `:!${GENERATED_APP}`];
  const args = ['diff', '--name-only', '-z', '--diff-filter=d', LAST_RELEASE, '--', ...pathspecs];
  const { status, stdout } = spawnSync('git', args, { encoding: 'utf8' });
  if (status === 0) return stdout.split('\0').filter(Boolean);
  console.error(`left out: the specs that have changed, because Git cannot compare with ${LAST_RELEASE}`);
  return [];
}

/**
 * The parts that run those of `files` that `release` would skip. A part that cannot select files runs in full.
 *
 * @type {(files: string[]) => Part[]}
 */
export function partsForChanges(files) {
  const filesByPart = Map.groupBy(files, (file) => ownerOf(file, projectOf(file)));
  return [...filesByPart]
    .filter(([part]) => part !== undefined && !RELEASE.includes(part))
    .map(([part, own]) => (part.specs === undefined ? part : { ...part, name: `${part.name}-changed`, files: own }));
}
