// Follows docs/getting-started.md in a project that `nest new` has generated.
import { expect } from '@jest/globals';
import { Guide } from './guide.js';
import type { Project } from './project.js';

export const GETTING_STARTED = new Guide('getting-started.md');

export async function expectEndToEndTestsToPass(project: Project): Promise<void> {
  // The runners' default of 5 or 10 seconds is too short for a machine that runs other suites too.
  const isVitest = JSON.parse(project.read('package.json')).scripts['test:e2e'].includes('vitest');
  const timeouts = `--testTimeout=120000${isVitest ? ' --hookTimeout=120000' : ''}`;
  expect(await project.run('sh', '-c', `${GETTING_STARTED.commands('npm run test:e2e')[0]} -- ${timeouts}`)).toMatch(
    /Tests:? +2 passed/,
  );
}
