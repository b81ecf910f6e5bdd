// A worker of the tracked queue that `job-queue.mjs` fills. Its jobs wait until `resume`. On `measure` it reports the
// seconds from `killedAtMs` until jobs start again and a new job has been enqueued and looked up.
import { setTimeout as sleep } from 'node:timers/promises';
import { json, queue } from '@trunkline/bus';
import { createBus } from '../lib/create-bus.mjs';
import { args, sendToParent } from '../lib/measure.mjs';

const JOB_MS = 20;
const CONCURRENCY = 4;
/** Far more jobs than the worker can have leased before the kill. */
const OBSERVED_STARTS = 200;

const Jobs = queue('bench.tracked', json(), { tracked: true, result: json(), partitions: 1 });
const bus = createBus(args());
const resumed = Promise.withResolvers();
let onStart = () => {};

async function work() {
  await resumed.promise;
  onStart();
  await sleep(JOB_MS);
  return 1;
}

/** The times at which the next jobs start. */
function nextStarts() {
  const times = [];
  return new Promise((resolve) => {
    onStart = () => times.push(Date.now()) === OBSERVED_STARTS && resolve([...times]);
  });
}

/** Jobs that were leased before the kill still start after it, so service resumes at the end of the longest pause. */
async function jobsStartAgain(killedAtMs) {
  const times = await nextStarts();
  const pauses = times.map((atMs, index) => atMs - (times[index - 1] ?? killedAtMs));
  return times[pauses.indexOf(Math.max(...pauses))];
}

async function enqueueAndLookUp(id) {
  await bus.enqueue(Jobs, {}, { id });
  if ((await bus.job(Jobs, id).status()) === undefined) throw new Error(`${id} was not found`);
  return Date.now();
}

const actions = {
  async resume() {
    await enqueueAndLookUp('before');
    resumed.resolve();
    await nextStarts();
    return 'working';
  },
  async measure({ killedAtMs }) {
    const times = await Promise.all([jobsStartAgain(killedAtMs), enqueueAndLookUp('after')]);
    return { seconds: (Math.max(...times) - killedAtMs) / 1e3 };
  },
};

bus.work(Jobs, work, { concurrency: CONCURRENCY });
await bus.start();
process.on('message', async (message) => sendToParent(await actions[message.action](message)));
sendToParent('up');
