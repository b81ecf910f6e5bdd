import { setTimeout as sleep } from 'node:timers/promises';
import { HOUR_MS, type Scenario, eventually, outcomeOf } from './scenario.js';

const NUMBERS = Array.from({ length: 20 }, (_, at) => at);

export const ADDING: Scenario[] = [
  {
    row: '`addBulk`',
    async bullmq({ queue, work, runs }) {
      const addAll = (all: unknown[]) => queue.addBulk(all.map((data) => ({ name: 'job', data })));
      await addAll(NUMBERS);
      const invalid = await outcomeOf(addAll(['valid', 1n]));
      const stored = await queue.count();
      work();
      return { invalid, stored, order: (await runs.reach(20)).slice(0, 20) };
    },
    async trunkline({ define }) {
      const { add, work, runs, jobs } = define();
      await Promise.all(NUMBERS.map((data) => add(data)));
      const [, invalid] = await Promise.all(['valid', 1n].map((data) => outcomeOf(add(data))));
      const stored = (await jobs.counts()).waiting;
      work();
      return { invalid, stored, order: (await runs.reach(20)).slice(0, 20) };
    },
    both: { order: NUMBERS, invalid: 'rejected' },
    differs: { stored: { bullmq: 20, trunkline: 21, stated: 'An invalid job does not stop the others' } },
  },
  {
    row: '`delay`',
    async bullmq({ add, work, runs }) {
      const later = await add('later', { delay: HOUR_MS });
      await add('overdue', { delay: -HOUR_MS });
      await add('soon', { delay: 200 });
      work();
      const years = await outcomeOf(add('years', { delay: 20_000 * HOUR_MS }));
      return { ran: await runs.reach(2), later: await later.getState(), years };
    },
    async trunkline({ define }) {
      const { add, work, runs } = define();
      const later = await add('later', { delayMs: HOUR_MS });
      await add('overdue', { delayMs: -HOUR_MS });
      await add('soon', { delayMs: 200 });
      work();
      const years = await outcomeOf(add('years', { delayMs: 20_000 * HOUR_MS }));
      return { ran: await runs.reach(2), later: (await later.status()).state, years };
    },
    both: { ran: ['overdue', 'soon'], later: 'delayed' },
    differs: { years: { bullmq: 'resolved', trunkline: 'rejected', stated: 'at most 366 days' } },
  },
  {
    row: '`priority`',
    async bullmq({ add, work, runs }) {
      await add('low', { priority: 2 });
      for (const _ of NUMBERS) await add('high', { priority: 1 });
      await add('none');
      work();
      const order = await runs.reach(22);
      return { first: order[0], firstByDefault: order[0], second: order[1], last: order.at(-1) };
    },
    async trunkline({ define }) {
      const orderWith = async (options: object) => {
        const { add, work, runs } = define({ priorities: 4 });
        await add('low', { priority: 3 });
        for (const _ of NUMBERS) await add('high', { priority: 2 });
        await add('none', options);
        work();
        return await runs.reach(22);
      };
      const order = await orderWith({ priority: 1 });
      return { first: order[0], firstByDefault: (await orderWith({}))[0], second: order[1], last: order.at(-1) };
    },
    both: { first: 'none', second: 'high' },
    differs: {
      firstByDefault: { bullmq: 'none', trunkline: 'high', stated: 'Jobs without a priority run last' },
      last: { bullmq: 'low', trunkline: 'high', stated: 'Every eighth start' },
    },
  },
  {
    row: '`jobId`',
    async bullmq({ add, work, runs, idle }) {
      for (const data of ['first', 'while waiting']) await add(data, { jobId: 'a' });
      work();
      await idle();
      await add('afterwards', { jobId: 'a' });
      await idle();
      return { ran: runs.started, byDefault: runs.started };
    },
    async trunkline({ define }) {
      const runWith = async (options: object) => {
        const { add, work, runs, idle } = define();
        for (const data of ['first', 'while waiting']) await add(data, options);
        work();
        await idle();
        await add('afterwards', options);
        await idle();
        return runs.started;
      };
      return {
        ran: await runWith({ id: 'a', dedupeId: 'a', dedupeMs: HOUR_MS }),
        byDefault: await runWith({ id: 'a' }),
      };
    },
    both: { ran: ['first'] },
    differs: {
      byDefault: { bullmq: ['first'], trunkline: ['first', 'afterwards'], stated: 'free again when its job finishes' },
    },
  },
  {
    row: '`deduplication` with `ttl`',
    async bullmq({ add, work, runs, idle }) {
      work();
      for (const [id, ttl] of [
        ['long', HOUR_MS],
        ['short', 20],
      ] as const) {
        for (const turn of [1, 2])
          await add(`${id} ${turn}`, { deduplication: { id, ttl } })
            .then(idle)
            .then(() => sleep(50));
      }
      return { ran: runs.started };
    },
    async trunkline({ define }) {
      const { add, work, runs, idle } = define();
      work();
      for (const [dedupeId, dedupeMs] of [
        ['long', HOUR_MS],
        ['short', 20],
      ] as const) {
        for (const turn of [1, 2])
          await add(`${dedupeId} ${turn}`, { dedupeId, dedupeMs })
            .then(idle)
            .then(() => sleep(50));
      }
      return { ran: runs.started };
    },
    both: { ran: ['long 1', 'short 1', 'short 2'] },
  },
  {
    row: '`deduplication` with `keepLastIfActive`',
    async bullmq({ add, work, runs, idle }) {
      const options = { deduplication: { id: 'a', keepLastIfActive: true } };
      for (const data of ['held', 'while waiting']) await add(data, options);
      work(undefined, { concurrency: 2 });
      await runs.reach(1);
      for (const data of ['outdated', 'latest']) await add(data, options);
      runs.release();
      await runs.reach(2).then(idle);
      return { ran: runs.started, overlapped: runs.overlapped };
    },
    async trunkline({ define }) {
      const { add, work, runs, idle } = define({ concurrency: 2 });
      const options = { id: 'a', ifExists: 'after' } as const;
      for (const data of ['held', 'while waiting']) await add(data, options);
      work();
      await runs.reach(1);
      for (const data of ['outdated', 'latest']) await add(data, options);
      runs.release();
      await runs.reach(2).then(idle);
      return { ran: runs.started, overlapped: runs.overlapped };
    },
    both: { ran: ['held', 'latest'], overlapped: false },
  },
  {
    row: 'Debouncing, and `updateData` or `changeDelay` on a delayed job',
    async bullmq({ add, work, runs, idle }) {
      const deduplication = { id: 'a', ttl: HOUR_MS, extend: true, replace: true };
      let signal: AbortSignal;
      work(({ data }, _, given) => ((signal ??= given), runs.run(data)), { concurrency: 2 });
      await add('first', { deduplication, delay: HOUR_MS });
      const job = await add('second', { deduplication, delay: HOUR_MS });
      await job.updateData('held');
      await job.changeDelay(1);
      await runs.reach(1);
      await add('while running', { deduplication, delay: 1 });
      await sleep(500);
      runs.release();
      await idle();
      const [first, ...later] = runs.started;
      return { first, later, overlapped: runs.overlapped, aborted: signal.aborted };
    },
    async trunkline({ define }) {
      const { add, work, runs, idle } = define({ concurrency: 2 });
      const replace = (data: string, delayMs: number) => add(data, { id: 'a', ifExists: 'replace', delayMs });
      let signal: AbortSignal;
      work((data, message) => ((signal ??= message.signal), runs.run(data)));
      for (const data of ['first', 'second']) await replace(data, HOUR_MS);
      await replace('held', 1);
      await runs.reach(1);
      await replace('while running', 1);
      await eventually(() => signal.aborted);
      await sleep(500);
      runs.release();
      await runs.reach(2).then(idle);
      const [first, ...later] = runs.started;
      return { first, later, overlapped: runs.overlapped, aborted: signal.aborted };
    },
    both: { first: 'held', overlapped: false },
    differs: {
      aborted: { bullmq: false, trunkline: true, stated: 'its signal is aborted' },
      later: { bullmq: [], trunkline: ['while running'], stated: 'the new job runs after it' },
    },
  },
  {
    row: 'Job schedulers and repeatable jobs',
    async bullmq({ queue, work, runs }) {
      for (const _ of [1, 2]) await queue.upsertJobScheduler('sync', { every: 1_000 }, { data: 'held' });
      work();
      await runs.reach(1);
      await sleep(3_500);
      const waiting = await queue.count();
      const schedules = await queue.getJobSchedulersCount();
      await queue.upsertJobScheduler('rare', { every: 1_000 * HOUR_MS });
      const startsNow = (await queue.getJobScheduler('rare')).next <= Date.now();
      return { schedules, waiting, pilesUpByDefault: waiting > 1, startsNow };
    },
    async trunkline({ bus, define, lib: { every } }) {
      const [plain, skipping, rare] = [define(), define(), define()];
      const schedule = { recurrence: every(1_000), payload: 'held' };
      for (const _ of [1, 2]) await bus.schedules(skipping.queue).set('sync', { ...schedule, skipIfWaiting: true });
      await bus.schedules(plain.queue).set('sync', schedule);
      await bus.schedules(rare.queue).set('rare', { ...schedule, recurrence: every(1_000 * HOUR_MS) });
      for (const { work } of [plain, skipping, rare]) work();
      // A job that is leased ahead counts as running for a moment.
      const waitingIn = async ({ jobs }: typeof plain) => (await jobs.list()).jobs.length - 1;
      await eventually(async () => (await waitingIn(plain)) >= 3);
      return {
        schedules: (await bus.schedules(skipping.queue).list()).items.length,
        waiting: await waitingIn(skipping),
        pilesUpByDefault: (await waitingIn(plain)) > 1,
        startsNow: rare.runs.started.length > 0,
      };
    },
    both: { schedules: 1, waiting: 1 },
    differs: {
      pilesUpByDefault: { bullmq: false, trunkline: true, stated: '`skipIfWaiting: true`' },
      startsNow: { bullmq: true, trunkline: false, stated: 'does not start with an immediate run' },
    },
  },
  {
    row: 'Flows',
    async bullmq({ queue: { name: queueName }, flows, work, runs, idle }) {
      const job = (data: string) => ({ name: 'job', queueName, data });
      work();
      const run = async (...children: string[]) => {
        await flows().add({ ...job('parent'), children: children.map(job) });
        await idle();
        return runs.started.splice(0);
      };
      return { ran: await run('a', 'b'), afterFailure: await run('bad') };
    },
    async trunkline({ bus, define }) {
      const { queue, add, work, runs } = define();
      work();
      const run = async (set: string, ...children: string[]) => {
        for (const data of children) await add(data, { set });
        await bus.jobSet(queue, set).seal({ queue, payload: 'parent' });
        await runs.reach(children.length + 1);
        return runs.started.splice(0);
      };
      return { ran: await run('first', 'a', 'b'), afterFailure: await run('second', 'bad') };
    },
    both: { ran: ['a', 'b', 'parent'] },
    differs: { afterFailure: { bullmq: ['bad'], trunkline: ['bad', 'parent'], stated: 'even if members have failed' } },
  },
  {
    row: 'Groups (BullMQ Pro)',
    bullmq: 'BullMQ Pro is not publicly available',
    async trunkline({ define }) {
      const { add, work, runs } = define();
      for (const tenant of ['a', 'a', 'a', 'b']) await add(tenant, { tenant });
      work();
      return { order: await runs.reach(4) };
    },
    both: { order: ['a', 'b', 'a', 'a'] },
  },
];
