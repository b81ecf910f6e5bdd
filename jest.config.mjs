// Jest sets workers, reporters, the sequencer and the timeout for a whole run, not for each project. So the npm commands
// name their project in TEST_PROJECT, and the run takes that project's values. Without it, as in an editor, `jest PATH`
// runs each file in the project that contains it, one file at a time.
import { PROJECTS } from './test/jest/projects.mjs';

const RUN_OPTIONS = new Set(['maxWorkers', 'reporters', 'testSequencer', 'testTimeout', 'workerGracefulExitTimeout']);

function oneProject(name) {
  if (Object.hasOwn(PROJECTS, name)) return PROJECTS[name];
  throw new Error(`TEST_PROJECT must be one of ${Object.keys(PROJECTS).join(', ')}, got "${name}"`);
}

function allProjects() {
  // These three repeat the files of other projects.
  const projects = Object.entries(PROJECTS).filter(([name]) => !['node', 'mutant', 'windows'].includes(name));
  return {
    maxWorkers: 1,
    testTimeout: Math.max(...projects.map(([, { testTimeout = 0 }]) => testTimeout)),
    projects: projects.map(([displayName, project]) => ({
      displayName,
      ...Object.fromEntries(Object.entries(project).filter(([option]) => !RUN_OPTIONS.has(option))),
    })),
  };
}

export default process.env.TEST_PROJECT ? oneProject(process.env.TEST_PROJECT) : allProjects();
