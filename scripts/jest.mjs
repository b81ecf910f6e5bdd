// Usage: node scripts/jest.mjs PROJECT [JEST ARGUMENTS...]
// Runs one project of test/jest/projects.mjs. An npm script cannot set these variables in a way that cmd.exe accepts.
import { spawn } from 'node:child_process';

const [project, ...args] = process.argv.slice(2);
const NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ''} --experimental-vm-modules --no-warnings`.trim();
const env = { ...process.env, TEST_PROJECT: project, NODE_OPTIONS };
const jest = spawn(process.execPath, ['node_modules/jest/bin/jest.js', ...args], { stdio: 'inherit', env });
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => jest.kill(signal));
jest.once('exit', (status) => process.exit(status ?? 1));
