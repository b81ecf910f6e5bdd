// One side of a queue whose empty jobs rotate through `tenants` tenants: a producer, or a worker that starts on the
// backlog. Each reports its rate after `warm` jobs. With `hasLimits`, the producer first gives each tenant its limits.
import { json, queue } from '@trunkline/bus';
import { createBus } from '../lib/create-bus.mjs';
import { args, nowMs, sendToParent, timeOperations } from '../lib/measure.mjs';

const { role, tenants, hasLimits = false, jobs, warm } = args();
const IN_FLIGHT = 1_000;
/** The sum of all tenants' rates. No worker reaches it, so the result is the cost of the limits and not their value. */
const TOTAL_PER_SECOND = 1_000_000;
const Jobs = queue('bench.tenants', json());
const payload = { id: 1, p: 'x'.repeat(80) };
const bus = createBus(args());
const tenantOf = (index) => `tenant-${index % tenants}`;
let done = 0;
let startedMs = 0;

function count() {
  if (done === warm) startedMs = nowMs();
  if (++done === jobs + warm) sendToParent({ perSecond: (jobs / (nowMs() - startedMs)) * 1e3 });
}

function setLimits(index) {
  const rate = { count: Math.ceil(TOTAL_PER_SECOND / tenants), perMs: 1_000 };
  return bus.tenant(Jobs, tenantOf(index)).setLimits({ weight: 1 + (index % 3), concurrency: 5, rate });
}

if (role === 'worker') bus.work(Jobs, count, { concurrency: 50 });
await bus.start();
if (role === 'producer') {
  if (hasLimits) await timeOperations(tenants, 64, setLimits);
  const enqueue = (index) => bus.enqueue(Jobs, payload, { tenant: tenantOf(index) });
  await timeOperations(warm, IN_FLIGHT, enqueue);
  sendToParent(await timeOperations(jobs, IN_FLIGHT, enqueue));
}
