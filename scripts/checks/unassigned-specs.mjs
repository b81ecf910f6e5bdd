// Fails if a spec file belongs to no part, so that nothing would run it.
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { PARTS } from './parts.mjs';
import { specFilesOf } from './spec-files.mjs';

/** The part `package` copies this folder into the apps that it generates, and runs their tests. */
const GENERATED_APP = 'test/package/app';

const pathspecs = ['*.spec.*[jt]s', '*.spec.[jt]sx', `:!${GENERATED_APP}`];
const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard', ...pathspecs]);
const files = String(listed).split('\0').filter(existsSync);
// Wine only repeats the specs of other folders, which must also run on Linux.
const ownFilesOf = (part) => specFilesOf(part).filter((file) => part.name !== 'windows' || file.includes('/windows/'));
const assigned = new Set(PARTS.flatMap(ownFilesOf));
const unassigned = files.filter((file) => !assigned.has(file));

for (const file of unassigned) console.log(`failed: ${file} belongs to no part; add it to test/jest/projects.mjs`);
console.log(`${files.length - unassigned.length} of ${files.length} spec files belong to a part`);
process.exitCode = unassigned.length === 0 ? 0 : 1;
