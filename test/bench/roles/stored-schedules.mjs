// One side of a queue with stored schedules. The setter stores `schedules` daily ones that are hours away. On a message
// from its parent, it changes some so that `duePerSecond` fall due on each of `dueSeconds` seconds. The worker reports
// how late they ran.
import assert from 'node:assert/strict';
import { cron, json, queue } from '@trunkline/bus';
import { createBus } from '../lib/create-bus.mjs';
import { args, median, sendToParent, timeOperations } from '../lib/measure.mjs';

const { role, schedules, duePerSecond, dueSeconds } = args();
const IN_FLIGHT = 256;
const MINUTE_MS = 60_000;
const Runs = queue('bench.runs', json(), { tracked: true });
const bus = createBus(args());
const dueCount = duePerSecond * dueSeconds;
const lateMs = new Map();

function record({ index, dueMs }) {
  if (dueMs === undefined || lateMs.has(index)) {
    // The bus would only retry a handler that throws.
    console.error(`schedule ${index} ran when it was not due`);
    process.exit(1);
  }
  if (lateMs.set(index, Date.now() - dueMs).size < dueCount) return;
  const times = [...lateMs.values()];
  sendToParent({ latestMs: times.reduce((a, b) => Math.max(a, b)), medianMs: median(times) });
}

/** `count` daily recurrences, `stepMs` apart. */
function dailyFrom(firstMs, stepMs, count) {
  return Array.from({ length: count }, (_, index) => {
    const at = new Date(firstMs + index * stepMs);
    return cron(`${at.getUTCSeconds()} ${at.getUTCMinutes()} ${at.getUTCHours()} * * *`);
  });
}

const store = (index, recurrence, dueMs) =>
  bus.schedules(Runs).set(`schedule-${index}`, { recurrence, payload: { index, dueMs } });

async function makeDue(setsPerSecond) {
  // Twice the time that the changes should take, and 3 s more.
  const firstMs = 1_000 * Math.ceil(Date.now() / 1_000 + (2 * dueCount) / setsPerSecond + 3);
  const recurrences = dailyFrom(firstMs, 1_000, dueSeconds);
  await timeOperations(dueCount, IN_FLIGHT, (index) => {
    const second = index % dueSeconds;
    return store(index, recurrences[second], firstMs + second * 1_000);
  });
  assert.ok(Date.now() < firstMs, 'the first schedules fell due before the last were changed');
}

if (role === 'worker') bus.work(Runs, record);
await bus.start();
if (role === 'worker') sendToParent('up');
else {
  const recurrences = dailyFrom(Date.now() + 360 * MINUTE_MS, MINUTE_MS, Math.min(schedules, 720));
  const stored = await timeOperations(schedules, IN_FLIGHT, (index) =>
    store(index, recurrences[index % recurrences.length]),
  );
  process.once('message', () => void makeDue(stored.perSecond).then(() => sendToParent('changed')));
  sendToParent(stored);
}
