// Enqueues delayed jobs that all become due within one time window, and processes them. Reports how much memory the
// waiting jobs took and how late they ran.
import { Bus, json, queue } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { args, latencies, residentMb, timeOperations, sendToParent } from '../lib/measure.mjs';

const { port, brokerPid, count, delayMs, windowMs } = args();
const Later = queue('later', json());
const engine = kafka({ brokers: [`127.0.0.1:${port}`] });
const bus = new Bus({ service: 'later', engine, clock: nodeClock, random: nodeRandom });
const lateUs = new Float64Array(count);
let done = 0;
bus.work(
  Later,
  ({ dueMs }) => {
    lateUs[done] = Math.max(0, Date.now() - dueMs) * 1e3;
    if (++done === count) finished();
  },
  { concurrency: 1_000, order: 'none' },
);
let finished;
const all = new Promise((resolve) => (finished = resolve));
await bus.start();
const memory = () => residentMb(process.pid) + residentMb(brokerPid);
const beforeMb = memory();
const startedMs = Date.now();
await timeOperations(count, 256, async (at) => {
  const dueMs = startedMs + delayMs + Math.floor((at / count) * windowMs);
  await bus.enqueue(Later, { dueMs, p: 'x'.repeat(80) }, { at: new Date(dueMs) });
});
const early = done;
const heldMb = memory() - beforeMb;
await all;
const { p50, p99 } = latencies(lateUs);
sendToParent({ heldMb, early, lateMs: { p50: p50 / 1e3, p99: p99 / 1e3 } });
