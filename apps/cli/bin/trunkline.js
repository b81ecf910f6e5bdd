#!/usr/bin/env node
// Starts what `npm run build` made. Plain JavaScript, so that it can say what is missing.
import { existsSync } from 'node:fs';
import module from 'node:module';
import { fileURLToPath } from 'node:url';

const [major, minor] = process.versions.node.split('.').map(Number);
const [neededMajor, neededMinor] = major <= 20 ? [20, 19] : [22, 3];
const built = fileURLToPath(new URL('../dist/bundle/main.js', import.meta.url));

const problem =
  major < neededMajor || (major === neededMajor && minor < neededMinor)
    ? `Node ${process.versions.node} is too old, ${neededMajor}.${neededMinor} or newer is needed`
    : !existsSync(built)
      ? `${built} is missing; run "npm run build" first`
      : undefined;

if (problem === undefined) {
  module.enableCompileCache?.(); // Since Node 22.8: keeps compiled code between starts, in the temp directory.
  const { main } = await import('../dist/bundle/main.js');
  await main();
} else {
  process.stderr.write(`trunkline: ${problem}\n`);
  process.exitCode = 1;
}
