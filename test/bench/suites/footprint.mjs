// The broker's start and idle memory against the released commit. Both must be real builds, because the way they are
// bundled decides the result: TRUNKLINE_RELEASE_DIR names a checkout of that commit after `npm ci && npm run build`.
import { setTimeout as sleep } from 'node:timers/promises';
import { FIRST_RELEASE } from '../../upgrade/release.mjs';
import { median, residentMb } from '../lib/measure.mjs';
import { startBroker } from '../lib/servers.mjs';

const PROGRAM = 'apps/broker/bin/trunkline-broker.js';

async function measure(program) {
  const broker = await startBroker('group-commit', {}, program);
  await sleep(1_000);
  const result = { readyMs: broker.readyMs, residentMb: residentMb(broker.pid) };
  await broker.stop();
  return result;
}

export async function footprintSuite(report, runs) {
  const released = process.env.TRUNKLINE_RELEASE_DIR;
  if (released === undefined) return console.log('left out: TRUNKLINE_RELEASE_DIR is not set');
  const versions = [PROGRAM, `${released}/${PROGRAM}`].map((program) => ({ program, all: [] }));
  for (const { program } of versions) await measure(program); // Fills the compile cache.
  for (let run = 0; run < runs; run++) for (const { program, all } of versions) all.push(await measure(program));
  for (const [name, unit, key] of [
    ['start to open port', 'ms', 'readyMs'],
    ['idle resident memory', 'MB', 'residentMb'],
  ]) {
    const [ours, yardstick] = versions.map(({ all }) => median(all.map((result) => result[key])));
    report.add({ name, unit, ours, yardstickName: FIRST_RELEASE, yardstick, goal: { atMost: 1.15, aim: 1 } });
  }
}
