// Usage: node scripts/jest.mjs PROJECT [JEST ARGUMENTS...]
// Runs one project of test/jest/projects.mjs. An npm script cannot set these variables in a way that cmd.exe accepts.
import { runOnTestNode } from './test-node.mjs';

const [project, ...args] = process.argv.slice(2);
const NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ''} --experimental-vm-modules --no-warnings`.trim();
runOnTestNode(['node_modules/jest/bin/jest.js', ...args], { TEST_PROJECT: project, NODE_OPTIONS });
