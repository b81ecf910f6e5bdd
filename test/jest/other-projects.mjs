import { globSync } from 'node:fs';
import { relative } from 'node:path';
import { PROJECTS } from './projects.mjs';

/** `npm test -- PATH` runs the specs of the first two itself, and the third only repeats specs. */
const WITHOUT_COMMAND = ['unit', 'slow', 'mutant'];

const withSlashes = (path) => path.replaceAll('\\', '/');

function specsOf({ testMatch, testPathIgnorePatterns = [] }) {
  return globSync(testMatch.map((pattern) => pattern.replace('<rootDir>/', '')))
    .map(withSlashes)
    .filter((file) => !testPathIgnorePatterns.some((pattern) => new RegExp(pattern).test(`/${file}`)));
}

/** The commands for those specs at a path that `npm test` does not run. */
export function otherCommandsFor(path) {
  const wanted = withSlashes(relative('.', path));
  // Wine also repeats specs of the other projects.
  const isOwn = (name, file) => name !== 'windows' || file.startsWith('test/windows/');
  return Object.entries(PROJECTS)
    .filter(([name]) => !WITHOUT_COMMAND.includes(name))
    .filter(([name, project]) => specsOf(project).some((file) => file.includes(wanted) && isOwn(name, file)))
    .map(([name]) => `npm run test:${name} -- ${wanted}`);
}
