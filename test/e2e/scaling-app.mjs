// A service instance for `scaling.spec.ts`. Arguments: `HOST:PORT caller|responder`. On SIGTERM, a caller waits for its
// pending responses and prints its request statistics.
import { setTimeout as pause } from 'node:timers/promises';
import { Bus, call, json } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';

const CONCURRENCY = 8;
const THINK_MS = 10;
const WORK_MS = 5;
const DRAIN_MS = 20_000;
const Twice = call('twice', { request: json(), reply: json(), timeoutMs: 5_000, partitions: 12 });

const [broker, role] = process.argv.slice(2);
const bus = new Bus({ service: role, engine: kafka({ brokers: [broker] }), clock: nodeClock, random: nodeRandom });
const stats = { sent: 0, succeeded: 0, failures: [], slowestMs: 0 };
let isStopping = false;

async function requestLoop() {
  while (!isStopping) {
    const value = stats.sent++;
    const sentMs = performance.now();
    try {
      const response = await bus.request(Twice, value);
      if (response === 2 * value) stats.succeeded += 1;
      else stats.failures.push(`request ${value} got the response ${response}`);
    } catch (reason) {
      stats.failures.push(String(reason));
    }
    stats.slowestMs = Math.max(stats.slowestMs, Math.round(performance.now() - sentMs));
    await pause(THINK_MS);
  }
}

if (role === 'responder') {
  bus.respond(Twice, async (value) => {
    await pause(WORK_MS);
    return 2 * value;
  });
}
await bus.start();
const requestLoops = role === 'caller' ? Array.from({ length: CONCURRENCY }, requestLoop) : [];
process.once('SIGTERM', async () => {
  isStopping = true;
  await Promise.all(requestLoops);
  await bus.drain(DRAIN_MS);
  console.log(`stats ${JSON.stringify(stats)}`);
  process.exit(0);
});
console.log('ready');
