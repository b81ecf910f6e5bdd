// Enqueues delayed jobs that all become due within one time window, and processes them. Reports how much memory the
// waiting jobs took, how late they ran, and the times to enqueue and to work them.
import { json, queue } from '@trunkline/bus';
import { createBus } from '../lib/create-bus.mjs';
import { args, latencies, residentMb, timeOperations, sendToParent } from '../lib/measure.mjs';

const { brokerPid, count, delayMs, windowMs } = args();
const Later = queue('later', json());
const bus = createBus(args());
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
const enqueueMs = Date.now() - startedMs;
const early = done;
const heldMb = memory() - beforeMb;
await all;
const workMs = Date.now() - startedMs - delayMs;
const { p50, p99 } = latencies(lateUs);
sendToParent({ heldMb, early, enqueueMs, workMs, lateMs: { p50: p50 / 1e3, p99: p99 / 1e3 } });
