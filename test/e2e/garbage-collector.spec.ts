import { spawnSync } from 'node:child_process';
import { expect, it } from '@jest/globals';

// The tag is derived from V8's flags, and V8 prints an error for a flag that it does not know.
const PROGRAM = `
  import { cachedDataVersionTag } from 'node:v8';
  import { tuneGarbageCollector } from './apps/broker/dist/garbage-collector.js';
  const before = cachedDataVersionTag();
  tuneGarbageCollector();
  console.log(cachedDataVersionTag() === before ? 'unchanged' : 'tuned');`;

it("tunes the broker's garbage collector on the Node that runs the tests", () => {
  const run = spawnSync(process.execPath, ['--input-type=module', '--eval', PROGRAM], { encoding: 'utf8' });
  expect({ stdout: run.stdout, stderr: run.stderr }).toEqual({ stdout: 'tuned\n', stderr: '' });
});
