// Works the `backlog` that tenant-jobs.mjs has enqueued. Meanwhile `probes` new tenants enqueue one job each on a second
// bus. Reports the times from the call of `enqueue` until the handler starts.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { json, queue } from '@trunkline/bus';
import { createBus } from '../lib/create-bus.mjs';
import { Arrivals, args, median, nowMs, sendToParent } from '../lib/measure.mjs';

const { backlog, probes } = args();
const JOB_MS = 10;
const PROBE_INTERVAL_MS = 100;
const Jobs = queue('bench.tenants', json());
const [worker, sender] = [createBus(args()), createBus(args())];
const arrivals = new Arrivals();
const busy = Promise.withResolvers();
let worked = 0;

worker.work(Jobs, async ({ probe }) => {
  if (probe !== undefined) return arrivals.markArrived(probe);
  worked += 1;
  busy.resolve();
  await sleep(JOB_MS);
});
await sender.start();
await worker.start();
await busy.promise;

const timesMs = [];
for (let probe = 0; probe < probes; probe++) {
  await sleep(PROBE_INTERVAL_MS);
  const startedMs = nowMs();
  const handled = arrivals.waitFor(probe).then(() => timesMs.push(nowMs() - startedMs));
  await Promise.all([handled, sender.enqueue(Jobs, { probe }, { tenant: `new-${probe}` })]);
}
assert.ok(worked < backlog, `all ${backlog} jobs of the backlog started before the last new tenant's job`);
sendToParent({ slowestMs: Math.max(...timesMs), medianMs: median(timesMs) });
