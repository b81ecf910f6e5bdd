import { existsSync, readdirSync } from 'node:fs';
import { posix, relative } from 'node:path';
import { PROJECTS } from './projects.mjs';

/** `npm test -- PATH` runs the specs of the first two itself, and the third only repeats specs. */
const WITHOUT_COMMAND = ['unit', 'slow', 'mutant'];

function specsStartingWith(prefix, folder = posix.dirname(prefix)) {
  if (!existsSync(folder)) return [];
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (!path.startsWith(prefix) || entry.name === 'node_modules') return [];
    if (entry.isDirectory()) return specsStartingWith(prefix, path);
    return entry.name.includes('.spec.') ? [path] : [];
  });
}

function belongsTo(name, file) {
  if (name === 'windows') return file.startsWith('test/windows/'); // Wine also repeats specs of the other projects.
  const { testMatch, testPathIgnorePatterns = [] } = PROJECTS[name];
  if (testPathIgnorePatterns.some((pattern) => new RegExp(pattern).test(`/${file}`))) return false;
  return testMatch.some((glob) => posix.matchesGlob(`<rootDir>/${file}`, glob));
}

/** The commands for those specs at a path that `npm test` does not run. All such specs are in `test`. */
export function otherCommandsFor(path) {
  const prefix = relative('.', path).replaceAll('\\', '/');
  const files = prefix.startsWith('test/') ? specsStartingWith(prefix) : [];
  return Object.keys(PROJECTS)
    .filter((name) => !WITHOUT_COMMAND.includes(name) && files.some((file) => belongsTo(name, file)))
    .map((name) => `npm run test:${name} -- ${prefix}`);
}
