// One side of a tracked queue whose empty jobs are members of `set`, if it is given. The producer seals the set, and
// the worker's time ends with the final job. Both report their memory after a tenth of the jobs and after the last.
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { json, queue } from '@trunkline/bus';
import { createBus } from '../lib/create-bus.mjs';
import { args, nowMs, sendToParent, timeOperations } from '../lib/measure.mjs';

const { role, set, jobs } = args();
const IN_FLIGHT = 64;
const tenth = jobs / 10;
const Jobs = queue('bench.members', json(), { tracked: true, result: json() });
const Final = queue('bench.final', json());
const payload = { id: 1, p: 'x'.repeat(80) };
const bus = createBus(args());
setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc');

function liveMb() {
  // Buffers are freed in the background, and the second collection waits for that.
  collectGarbage();
  collectGarbage();
  const { heapUsed, external } = process.memoryUsage();
  return (heapUsed + external) / 2 ** 20;
}

async function produce() {
  const enqueue = (index) => bus.enqueue(Jobs, payload, { id: `job-${index}`, set });
  await bus.start();
  await timeOperations(tenth, IN_FLIGHT, enqueue);
  const tenthMb = liveMb();
  await timeOperations(jobs - tenth, IN_FLIGHT, (index) => enqueue(tenth + index));
  if (set !== undefined) await bus.jobSet(Jobs, set).seal({ queue: Final, payload: {} });
  return { tenthMb, lastMb: liveMb() };
}

async function work() {
  const ended = Promise.withResolvers();
  let [done, tenthMb, startedMs] = [0, 0, 0];
  const count = () => {
    if (++done === tenth) [tenthMb, startedMs] = [liveMb(), nowMs()];
    if (done === jobs && set === undefined) ended.resolve();
    return 1;
  };
  bus.work(Jobs, count, { concurrency: 50 });
  bus.work(Final, () => ended.resolve());
  await bus.start();
  sendToParent('up');
  await ended.promise;
  const perSecond = ((jobs - tenth) / (nowMs() - startedMs)) * 1e3;
  if (done < jobs) throw new Error(`the final job started after ${done} of ${jobs} members`);
  return { perSecond, tenthMb, lastMb: liveMb() };
}

sendToParent(await (role === 'worker' ? work() : produce()));
