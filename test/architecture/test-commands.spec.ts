import { execFileSync } from 'node:child_process';
import { posix, relative, resolve, sep } from 'node:path';
import { expect, it } from '@jest/globals';
import { LONG } from '../jest/longest-first.mjs';
import { listSpecs, projectOf, specsMatching } from '../jest/spec-paths.mjs';
import { windows } from '../windows/project.mjs';

it.each([
  ['libs/broker-log/src/new.spec.ts', 'unit'],
  ['libs/broker-log/src/new.slow.spec.ts', 'slow'],
  ['test/integration/engines/redis/new.slow.spec.ts', 'engines'],
  ['test/e2e/new/new.slow.spec.ts', 'e2e'],
  ['test/e2e/cluster/new.spec.ts', 'clusters'],
  ['test/upgrade/rolling/new.spec.mjs', 'upgrade'],
])('%s belongs to the project %s', (file, project) => {
  expect(projectOf(file)).toBe(project);
});

it.each([
  [resolve('test/package/tarball.spec.ts'), ['package']],
  ['./test/upgrade', ['clusters', 'upgrade']],
  ['test/e2e/cluster/', ['clusters']],
  ['redis-job-store.*model', ['engines']],
  ['/redis/calls/', ['engines']],
  ['test/package/app/', []],
])('the pattern %s selects the projects %j', (pattern, projects) => {
  expect(new Set(specsMatching([pattern]).map(projectOf))).toEqual(new Set(projects));
});

it.each([
  [[], ['unit']],
  [['--testPathPatterns=libs/claims'], ['unit', 'slow']],
  [
    ['-t', 'name', 'libs/claims'],
    ['unit', 'slow'],
  ],
])('npm test with the arguments %j runs specs of %j', (args, expected) => {
  const listed = execFileSync(process.execPath, ['scripts/test.mjs', '--listTests', '--json', ...args]);
  const files: string[] = JSON.parse(String(listed));
  const projects = files.map((file) => projectOf(relative('.', file).replaceAll(sep, '/')));
  expect(new Set(projects)).toEqual(new Set(expected));
});

it('the sequencer and the selection for Windows name existing specs', () => {
  const specs: string[] = listSpecs();
  const globs = [...LONG, ...windows.testMatch].flatMap(expandBraces);
  expect(globs.filter((glob) => !specs.some((file) => posix.matchesGlob(file, glob)))).toEqual([]);
});

function expandBraces(glob: string): string[] {
  const braces = /\{(.*?)\}/.exec(glob);
  return braces?.[1]!.split(',').flatMap((choice) => expandBraces(glob.replace(braces[0], choice))) ?? [glob];
}
