// One side of a queue with default settings: a worker that counts empty jobs, a producer with `inFlight` sends, or a
// reader that looks jobs up by id. A `stuck` worker never finishes a job. Jobs rotate through `keys` keys, if given.
import { json, queue } from '@trunkline/bus';
import { createBus } from '../lib/create-bus.mjs';
import { args, nowMs, sendToParent, timeOperations } from '../lib/measure.mjs';
import { timeLookups } from '../lib/time-lookups.mjs';

const { role, tracked = false, partitions, keys = 0, jobs, warm, concurrency = 50, inFlight = 64 } = args();
const Jobs = tracked
  ? queue('bench.tracked', json(), { tracked, result: json(), partitions })
  : queue('bench.plain', json());
const payload = { id: 1, p: 'x'.repeat(80) };
const bus = createBus(args());
const counted = Promise.withResolvers();
let done = 0;
let startedMs = 0;

function count() {
  if (done === warm) startedMs = nowMs();
  if (++done === jobs + warm) counted.resolve({ perSecond: (jobs / (nowMs() - startedMs)) * 1e3 });
  return 1;
}

function enqueue(index) {
  const options = { ...(keys > 0 && { key: `k${index % keys}` }), ...(tracked && { id: `job-${index}` }) };
  return bus.enqueue(Jobs, payload, options);
}

if (role === 'worker') bus.work(Jobs, count, { concurrency });
if (role === 'stuck') bus.work(Jobs, () => new Promise(() => {}), { concurrency });
await bus.start();
if (role === 'producer') sendToParent(await timeOperations(jobs + warm, inFlight, enqueue));
else if (role === 'reader') sendToParent(await timeLookups((id) => bus.job(Jobs, id).status(), { jobs, warm }));
else sendToParent('up');
// After 'up', although a worker with a backlog can finish its count before its start has resolved.
void counted.promise.then(sendToParent);
