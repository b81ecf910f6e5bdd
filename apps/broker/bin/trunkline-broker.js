#!/usr/bin/env node
// Starts what `npm run build` made. Plain JavaScript, so that it can say what is missing.
import { existsSync, statSync } from 'node:fs';
import module from 'node:module';
import { fileURLToPath } from 'node:url';

const [major, minor] = process.versions.node.split('.').map(Number);
const [neededMajor, neededMinor] = major <= 20 ? [20, 19] : [22, 3];
const root = fileURLToPath(new URL('../../../', import.meta.url));
const dist = fileURLToPath(new URL('../dist/', import.meta.url));

/** Whether the bundle is younger than every compiled lib: `tsc -b` alone leaves an old one behind. */
function bundleIsFresh() {
  const madeMs = statSync(`${dist}bundle/main.js`, { throwIfNoEntry: false })?.mtimeMs;
  if (madeMs === undefined) return false;
  const built = ['kernel', 'platform', 'records', 'protocol', 'raft', 'log', 'coordinator', 'metadata', 'broker'];
  const stamps = [`${dist}.tsbuildinfo`, ...built.map((lib) => `${root}libs/${lib}/dist/.tsbuildinfo`)];
  return stamps.every((path) => (statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0) <= madeMs);
}

const problem =
  major < neededMajor || (major === neededMajor && minor < neededMinor)
    ? `Node ${process.versions.node} is too old, ${neededMajor}.${neededMinor} or newer is needed`
    : !existsSync(`${dist}main.js`)
      ? `${dist}main.js is missing; run "npm run build" first`
      : undefined;

if (problem === undefined) {
  module.enableCompileCache?.(); // Since Node 22.8: keeps compiled code between starts, in the temp directory.
  const { main } = await import(bundleIsFresh() ? '../dist/bundle/main.js' : '../dist/main.js');
  main();
} else {
  process.stderr.write(`trunkline-broker: ${problem}\n`);
  process.exitCode = 1;
}
