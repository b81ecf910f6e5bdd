// Which processes use the push path. The choices come from hashes, so they do not consume a run's random numbers.
import { crc32 } from 'node:zlib';
import { SimRandom } from '@trunkline/test-support';

const CLIENTS_PERCENT = 75;
const BROKERS_PERCENT = 80;
/** Simulated records are small, so only a small window runs out of credit. */
const SMALL_WINDOW_PERCENT = 25;
const SMALL_WINDOW_BYTES = 600;
/** One `cluster` seed in this many also has a committer. The first is seed 4. */
const COMMITTER_STRIDE = 5;
/** One `cluster` seed in this many also makes calls. The first is seed 3. */
const CALLS_STRIDE = 10;

function chance(key: string, percent: number): boolean {
  return new SimRandom(crc32(key)).chance(percent);
}

export function clientUsesPush(seed: number, name: string): boolean {
  return chance(`${seed}/${name}`, CLIENTS_PERCENT);
}

export function clientPushConfig(seed: number, name: string): { readonly pushWindowBytes?: number } {
  return chance(`${seed}/${name}/window`, SMALL_WINDOW_PERCENT) ? { pushWindowBytes: SMALL_WINDOW_BYTES } : {};
}

/** Chosen again at each start, as in an upgrade or a rollback, so that a cluster has brokers of both kinds. */
export function brokerPushConfig(seed: number, name: string, incarnation: number): Readonly<Record<string, string>> {
  return { 'trunkline.push.enable': `${chance(`${seed}/${name}/${incarnation}`, BROKERS_PERCENT)}` };
}

export function hasCommitter(seed: number): boolean {
  return seed % COMMITTER_STRIDE === 4;
}

export function hasCalls(seed: number): boolean {
  return seed % CALLS_STRIDE === 3;
}
