// Shared by both soak tests: options, the seeded random source, the broker, and a watchdog that ends a hung run.
import { parseArgs } from 'node:util';
import { brokers } from './brokers.mjs';
import { seededRandom } from './random.mjs';

const USAGE =
  'usage: npm run soak -- [--bus] --minutes 10 --broker trunkline|kafka|redis (with --bus) [--seed N] [--port N]';
/** The time allowed after the load stops. A run that takes longer is hung. */
const SHUTDOWN_TIMEOUT_MS = 600_000;

const { values: options } = parseArgs({
  options: {
    bus: { type: 'boolean', default: false },
    minutes: { type: 'string', default: '10' },
    broker: { type: 'string', default: 'trunkline' },
    seed: { type: 'string', default: String(Date.now() % 2 ** 31) },
    port: { type: 'string', default: '31040' },
  },
});
export const [minutes, seed, port] = [options.minutes, options.seed, options.port].map(Number);
const isBrokerSupported = brokers[options.broker] !== undefined && (options.bus || options.broker !== 'redis');
if (!(minutes > 0) || !Number.isInteger(seed) || !Number.isInteger(port) || !isBrokerSupported) {
  console.error(USAGE);
  process.exit(2);
}
export const title = `${options.bus ? 'the bus on ' : ''}${options.broker}, ${minutes} min, seed ${seed}`;

export const unhandled = [];
process.on('unhandledRejection', (reason) => unhandled.push(reason));
const abort = (reason) => {
  console.log(`FAIL the soak with seed ${seed} ${reason}`);
  process.exit(1);
};
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => abort(`was interrupted by ${signal}`));
setTimeout(() => abort('did not finish in time'), minutes * 60_000 + SHUTDOWN_TIMEOUT_MS).unref();

console.log(`soak: ${title}`);
export const random = seededRandom(seed);
export const broker = await brokers[options.broker](port);

/** Runs `soak`, which resolves with `[description, passed]` pairs. Prints them and exits, with 1 if any failed. */
export async function run(soak) {
  try {
    process.exitCode = report(await soak()) ? 0 : 1;
  } finally {
    await broker.close();
  }
  process.exit();
}

function report(checks) {
  for (const [text, passed] of checks) console.log(`${passed ? 'ok  ' : 'FAIL'} ${text.trimEnd()}`);
  const failed = checks.filter(([, passed]) => !passed).length;
  console.log(`${checks.length - failed} passed, ${failed} failed`);
  return failed === 0;
}
