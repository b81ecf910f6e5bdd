// The operations of the suite `job-operations`, for use inside a role. Each is the same for Trunkline and BullMQ.
import { setTimeout as sleep } from 'node:timers/promises';
import { nowMs, sendToParent, timeOperations } from './measure.mjs';

export const CONCURRENCY = 50;
export const PAGE_SIZE = 50;
export const PAYLOAD = { id: 1, text: 'x'.repeat(200) };

const SENDS_IN_FLIGHT = 200;
const POLL_MS = 5;

/** @typedef {{ globalConcurrency?: number, runsPerSecond?: number }} Limits Both apply across all workers. */

/**
 * @typedef {object} BenchQueue A new queue of tracked jobs, which have one attempt.
 * @property {(id: string) => Promise<unknown>} send
 * @property {(handle: (progress: (value: number) => Promise<void>) => unknown, limits?: Limits) => Promise<unknown>} work
 * @property {() => Promise<unknown[]>} newestPayloads One page of the waiting jobs.
 * @property {(id: string, cron: string) => Promise<unknown>} schedule
 * @property {(limit: number) => Promise<unknown[]>} schedulePayloads
 * @property {() => Promise<number>} countFailed
 * @property {(id: string) => Promise<unknown>} retry
 * @property {() => Promise<unknown>} retryAll
 * @property {() => Promise<unknown>} close
 */

/**
 * Like UUIDs, these ids are in no order.
 *
 * @type {(index: number) => string}
 */
const idOf = (index) => `j${(Math.imul(index, 2654435761) >>> 0).toString(16)}`;

/** @type {(queue: BenchQueue, jobs: number) => Promise<unknown>} */
const fill = (queue, jobs) => timeOperations(jobs, SENDS_IN_FLIGHT, (index) => queue.send(idOf(index)));

/** @type {(count: number) => { tick: () => void, ended: Promise<void> }} */
function countdown(count) {
  const { promise: ended, resolve } = Promise.withResolvers();
  return { ended, tick: () => void (--count === 0 && resolve()) };
}

/** @type {(count: number, run: () => Promise<unknown>) => Promise<number>} */
async function rateOf(count, run) {
  const startedMs = nowMs();
  await run();
  return (count / (nowMs() - startedMs)) * 1e3;
}

/**
 * Lets every job fail once. The worker passes each later run to `succeeded`.
 *
 * @type {(queue: BenchQueue, jobs: number, succeeded: () => void) => Promise<void>}
 */
async function failAll(queue, jobs, succeeded) {
  let isBroken = true;
  await queue.work(() => {
    if (isBroken) throw new Error('broken');
    succeeded();
  });
  await fill(queue, jobs);
  while ((await queue.countFailed()) < jobs) await sleep(POLL_MS);
  isBroken = false;
}

/** @type {(queue: BenchQueue, jobs: number, limits: Limits) => Promise<number>} */
async function workBacklog(queue, jobs, limits) {
  const [first, all] = [countdown(1), countdown(jobs)];
  await fill(queue, jobs);
  const started = queue.work(() => (first.tick(), all.tick()), limits);
  await first.ended;
  const perSecond = await rateOf(jobs, () => all.ended);
  await started;
  return perSecond;
}

/**
 * Each resolves with its operations per second. A query or a single change is repeated `repeats` times.
 *
 * @type {Record<string, (queue: BenchQueue, jobs: number, repeats: number) => Promise<number>>}
 */
const OPERATIONS = {
  limit: (queue, jobs) => workBacklog(queue, jobs, { globalConcurrency: 5 }),
  rate: (queue, jobs) => workBacklog(queue, jobs, { runsPerSecond: 1_000_000 }),
  async page(queue, jobs, repeats) {
    await fill(queue, jobs);
    const read = async () => {
      const complete = (await queue.newestPayloads()).filter((payload) => payload?.text === PAYLOAD.text);
      if (complete.length !== PAGE_SIZE) throw new Error(`a page has only ${complete.length} payloads`);
    };
    await read();
    return (await timeOperations(repeats, 1, read)).perSecond;
  },
  async schedules(queue, jobs, repeats) {
    await timeOperations(jobs, SENDS_IN_FLIGHT, (index) => queue.schedule(idOf(index), `${index % 60} 3 1 1 *`));
    const read = async () => {
      const complete = (await queue.schedulePayloads(jobs)).filter((payload) => payload?.text === PAYLOAD.text);
      if (complete.length !== jobs) throw new Error(`the list has only ${complete.length} schedules`);
    };
    await read();
    return (await timeOperations(repeats, 1, read)).perSecond;
  },
  async progress(queue, jobs) {
    const all = countdown(jobs);
    await queue.work((progress) => progress(50).then(all.tick));
    return await rateOf(jobs, () => Promise.all([fill(queue, jobs), all.ended]));
  },
  async 'retry-all'(queue, jobs) {
    const all = countdown(jobs);
    await failAll(queue, jobs, all.tick);
    return await rateOf(jobs, () => Promise.all([queue.retryAll(), all.ended]));
  },
  async 'retry-one'(queue, jobs, repeats) {
    const all = countdown(repeats + 1);
    await failAll(queue, jobs, all.tick);
    await queue.retry(idOf(repeats));
    const { perSecond } = await timeOperations(repeats, 1, (index) => queue.retry(idOf(index)));
    await all.ended;
    return perSecond;
  },
  async 'first-retry'(queue, jobs) {
    const retried = countdown(1);
    await failAll(queue, jobs, retried.tick);
    const perSecond = await rateOf(1, () => queue.retry(idOf(jobs >> 1)));
    await retried.ended;
    return perSecond;
  },
};

/**
 * Reports 'up', and then runs each `{ operation, jobs, repeats }` from the parent on a new queue.
 *
 * @type {(openQueue: (name: string) => Promise<BenchQueue>) => void}
 */
export function operateOnRequest(openQueue) {
  let round = 0;
  process.on('message', async ({ operation, jobs, repeats }) => {
    const queue = await openQueue(`bench-${operation}-${round++}`);
    const perSecond = await OPERATIONS[operation](queue, jobs, repeats);
    await queue.close();
    sendToParent({ perSecond });
  });
  sendToParent('up');
}
