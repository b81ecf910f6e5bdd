// Appends to a file and flushes it repeatedly for `ms`, to measure the raw throughput of the disk.
import { closeSync, fdatasyncSync, openSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { tempDirectory } from '../lib/servers.mjs';
import { args, nowMs, sendToParent } from '../lib/measure.mjs';

const { ms, bytes } = args();
const WARM_MS = 500;
const dir = tempDirectory('disk');
const block = Buffer.alloc(bytes, 'trunkline');
const file = openSync(join(dir, 'written'), 'w');
const measureFromMs = nowMs() + WARM_MS;
let written = 0;
let lastMs = measureFromMs;
while (lastMs < measureFromMs + ms) {
  writeSync(file, block);
  fdatasyncSync(file);
  lastMs = nowMs();
  if (lastMs >= measureFromMs) written += bytes;
}
closeSync(file);
rmSync(dir, { recursive: true });
sendToParent({ mbPerSecond: written / (lastMs - measureFromMs) / 1e3 });
