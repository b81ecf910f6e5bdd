import { resolve } from 'node:path';
import { expect, it } from '@jest/globals';
import { otherCommandsFor } from '../jest/other-projects.mjs';

it.each([
  ['test/package/tarball.spec.ts', ['package']],
  ['test/integration/engines/redis-lease', ['engines']],
  ['test/e2e/backup', ['clusters', 'e2e']],
  ['test/e2e/backup/under-load.spec.ts', ['clusters']],
  ['libs/platform', []],
])('npm test names the other commands for %s', (path, projects) => {
  const commands = projects.map((project) => `npm run test:${project} -- ${path}`);
  expect(otherCommandsFor(path)).toEqual(commands);
  expect(otherCommandsFor(resolve(path))).toEqual(commands);
});
