import { SimClient } from '../broker/node.js';
import {
  DATA_DIR,
  flipBitInClosedSegment,
  isSameBatch,
  segmentPaths,
  splitBatches,
  storedBatches,
} from '../segment-files.js';
import { BROKER } from './host.js';
import { fetchBytes } from './raw-requests.js';
import type { SystemEnvironment } from './workload.js';

const STEP_MS_MAX = 120_000;

/**
 * Flips a bit in a closed segment, restarts the broker and fetches from every batch. Returns the violations.
 *
 * A single broker cannot repair the damage, so this is the last step of a run. The broker must log the name of the
 * file, and never serve a changed batch or skip one. Damage that is found at start-up takes the partition offline. Otherwise
 * the batches before the damaged one and all other segments must be served.
 */
export async function checkClosedSegmentDamage({ sim, network, node }: SystemEnvironment): Promise<readonly string[]> {
  const { disk } = node;
  const candidates = disk
    .names(DATA_DIR)
    .filter((name) => /^t\d-\d$/.test(name) && segmentPaths(disk, name).length > 1);
  if (candidates.length === 0) return [];
  const name = candidates[sim.random.below(candidates.length)]!;
  await sim.settle('the broker shutdown', node.stop(), STEP_MS_MAX);
  network.kill(BROKER);
  const original = storedBatches(disk, name);
  const flipped = flipBitInClosedSegment(disk, sim.random, name);
  if (flipped === undefined) return [];
  sim.recordFault('flipped bit in a closed segment', `byte ${flipped.position} of ${flipped.path}`);
  const firstWarning = sim.warnings.length;
  await sim.settle('the broker start', node.start(), STEP_MS_MAX);
  const isOffline = sim.hasWarning(flipped.path, firstWarning);

  const client = new SimClient(node);
  const [topic, partition] = name.split('-') as [string, string];
  const nextSegment = original.find(({ position, baseOffset }) => position === 0 && baseOffset > flipped.baseOffset);
  const violations: string[] = [];
  for (const [index, { baseOffset }] of original.entries()) {
    const fetching = fetchBytes(client, topic, Number(partition), baseOffset);
    const { error, bytes } = await sim.settle('a fetch', fetching, STEP_MS_MAX);
    if (isOffline && error === 'KAFKA_STORAGE_ERROR') continue;
    const served = splitBatches(bytes);
    const isIntact = baseOffset < flipped.baseOffset || baseOffset >= (nextSegment?.baseOffset ?? Infinity);
    if (served.some((batch, at) => !isSameBatch(batch, original[index + at]))) {
      violations.push(`a fetch from offset ${baseOffset} returned a damaged batch or skipped one`);
    } else if (served.length === 0 && (isIntact || error === 'NONE')) {
      violations.push(`a fetch from offset ${baseOffset} returned no records (${error})`);
    }
  }
  if (!sim.hasWarning(flipped.path, firstWarning)) violations.push('the damage was not logged');
  return violations.map((text) => `bit flipped at byte ${flipped.position} of ${flipped.path}: ${text}`);
}
