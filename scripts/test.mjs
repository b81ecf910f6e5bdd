// Usage: npm test -- [PATH...] [JEST OPTIONS...]
// Without a path, it runs the project `unit`. Otherwise it runs each project that has a matching spec, through the npm
// script that prepares the project's packages, build and servers.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { buildArgv } from 'jest';
import { projectOf, specsMatching } from '../test/jest/spec-paths.mjs';
import { extendPath } from './checks/programs.mjs';
import { installPackages } from './install-packages.mjs';

const args = process.argv.slice(2);
const specs = await selectedSpecs();
// The quick and the slow specs share a run, so that --watch and --coverage include both.
const projects = new Set(specs.map(projectOf).map((name) => (name === 'unit' || name === 'slow' ? 'node' : name)));
if (projects.size === 0) projects.add('unit'); // Jest reports a path that matches nothing.
if (specs.some((file) => file.startsWith('test/') && projectOf(file) === 'slow')) installPackages('test');

const interruption = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => interruption.abort(signal));
const failed = [];
for (const project of projects) {
  if (interruption.signal.aborted) break;
  if (projects.size > 1) console.log(`\n=== ${project} (of the projects ${[...projects].join(', ')})`);
  if (!(await passes(project))) failed.push(project);
}
if (projects.size > 1 && failed.length > 0) console.log(`\nfailed projects: ${failed.join(', ')}`);
process.exitCode = failed.length > 0 || interruption.signal.aborted ? 1 : 0;

/** @returns {Promise<string[]>} */
async function selectedSpecs() {
  try {
    const { _: paths, testPathPatterns = [] } = await buildArgv(args);
    const patterns = [...paths, ...testPathPatterns].map(String);
    return patterns.length === 0 ? [] : specsMatching(patterns);
  } catch (error) {
    console.error(error.message);
    return process.exit(2);
  }
}

/** @type {(project: string) => Promise<boolean>} */
async function passes(project) {
  const needsOnlyNode = project === 'unit' || project === 'node';
  if (!needsOnlyNode) extendPath();
  const command = needsOnlyNode
    ? ['scripts/jest.mjs', project]
    : [process.env.npm_execpath, 'run', '--silent', `test:${project}`, '--'];
  const child = spawn(process.execPath, [...command, ...args], { stdio: 'inherit' });
  interruption.signal.addEventListener('abort', () => child.kill(interruption.signal.reason));
  const [status] = await once(child, 'exit');
  return status === 0;
}
