// Fails if a spec file belongs to no part, so that nothing would run it.
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { GENERATED_APP } from '../../test/jest/spec-paths.mjs';
import { PARTS } from './parts.mjs';
import { specFilesOf } from './spec-files.mjs';

const pathspecs = ['*.spec.*[jt]s', '*.spec.[jt]sx', `:!${GENERATED_APP}`];
const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard', ...pathspecs]);
const files = String(listed).split('\0').filter(existsSync);
// Wine only repeats the specs of other folders, which must also run on Linux.
const ownFilesOf = (part) => specFilesOf(part).filter((file) => part.name !== 'windows' || file.includes('/windows/'));
const assigned = new Set(PARTS.flatMap(ownFilesOf));
const unassigned = files.filter((file) => !assigned.has(file));

for (const file of unassigned)
  console.log(`failed: ${file} belongs to no part; see "Where a test belongs" in test/README.md`);
console.log(`${files.length - unassigned.length} of ${files.length} spec files belong to a part`);
process.exitCode = unassigned.length === 0 ? 0 : 1;
