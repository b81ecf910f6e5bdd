import { setTimeout as sleep } from 'node:timers/promises';
import { HOUR_MS, type Scenario, eventually, outcomeOf } from './scenario.js';

const PROGRESS = { number: 50, object: { step: 'upload' }, nan: NaN, long: 'x'.repeat(2_000) };

export const WORKING: Scenario[] = [
  {
    row: 'Job names',
    async bullmq({ queue, work, result }) {
      work(async ({ name, data }) => `${name} ${data}`);
      const unknown = await queue.add('new', 1);
      return { result: await result(await queue.add('resize', 2)), unknown: await unknown.getState() };
    },
    async trunkline({ bus, define, lib: { allKinds, json } }) {
      const { queue } = define();
      const Resize = queue.jobKind('resize', json());
      bus.work(allKinds(queue), (data, { kind }) => `${kind} ${String(data)}`);
      await bus.enqueue(queue.jobKind('new', json()), 1, { id: 'a' });
      await bus.enqueue(Resize, 2, { id: 'b' });
      return { result: await bus.job(Resize, 'b').result(), unknown: (await bus.job(queue, 'a').status()).state };
    },
    both: { result: 'resize 2' },
    differs: {
      unknown: { bullmq: 'completed', trunkline: 'waiting', stated: 'A job waits until a worker knows its kind' },
    },
  },
  {
    row: '`updateProgress`',
    async bullmq({ queue, add, work, result }) {
      work((job) => job.updateProgress(1).then(() => job.updateProgress(PROGRESS[job.data])));
      const observed = {};
      for (const jobId of Object.keys(PROGRESS)) {
        await result(await add(jobId, { jobId }));
        observed[jobId] = (await queue.getJob(jobId)).progress;
      }
      return observed;
    },
    async trunkline({ define }) {
      const { add, work } = define();
      work((_, { jobId, progress }) => progress(1).then(() => progress(PROGRESS[jobId])));
      const observed = {};
      for (const id of Object.keys(PROGRESS)) {
        const job = await add(id, { id });
        await job.result();
        observed[id] = (await job.status()).progress;
      }
      return observed;
    },
    both: { number: 50, object: { step: 'upload' } },
    differs: {
      nan: { bullmq: 0, trunkline: 1, stated: '`NaN`' },
      long: { bullmq: PROGRESS.long, trunkline: 1, stated: 'over 1,024 characters' },
    },
  },
  {
    row: '`job.log`',
    async bullmq({ queue, add, work, result }) {
      work((job) => job.log('started').then(() => job.log('finished')));
      await result(await add('a', { jobId: 'a' }));
      return { lines: (await queue.getJobLogs('a')).logs };
    },
    async trunkline({ bus, lib: { json, queue, text }, define }) {
      const Logged = queue(`${define().queue.name}-logged`, json(), { tracked: true, output: text() });
      bus.work(Logged, (_, { emit }) => emit('started').then(() => emit('finished')));
      await bus.enqueue(Logged, 'a', { id: 'a' });
      const events = await Array.fromAsync(bus.job(Logged, 'a').watch());
      return { lines: events.flatMap(({ type, value }) => (type === 'output' ? [value] : [])) };
    },
    both: { lines: ['started', 'finished'] },
  },
  {
    row: '`updateData` in the processor',
    async bullmq({ add, work, result, runs }) {
      work(async (job) => {
        const { data } = job;
        await job.updateData('saved');
        return { step: await runs.run(data), payload: data };
      });
      return await result(await add('bad', { attempts: 2 }));
    },
    async trunkline({ define }) {
      const { add, work, runs } = define({ retry: { attempts: 2 } });
      work(async (payload, { checkpoint = payload, saveCheckpoint }) => {
        await saveCheckpoint('saved');
        return { step: await runs.run(checkpoint), payload };
      });
      return await (await add('bad')).result();
    },
    both: { step: 'saved' },
    differs: { payload: { bullmq: 'saved', trunkline: 'bad', stated: 'the payload stays' } },
  },
  {
    row: '`limiter: { max, duration }`',
    async bullmq({ add, work, runs }) {
      for (const data of [1, 2, 3, 4, 5]) await add(data);
      for (const _ of [1, 2]) await work(undefined, { limiter: { max: 2, duration: HOUR_MS } }).waitUntilReady();
      await runs.reach(2).then(() => sleep(500));
      return { started: runs.started.length, byDefault: runs.started.length };
    },
    async trunkline({ bus, instance, define }) {
      const buses = [bus, await instance()];
      const startedWith = async (options: object, atLeast: number) => {
        const { queue, add, runs } = define();
        const rate = { count: 2, perMs: HOUR_MS, ...options };
        for (const each of buses) await each.work(queue, runs.run, { rate }).ready();
        await eventually(() => add(1).then(() => runs.started.length >= atLeast));
        for (const data of [1, 2, 3]) await add(data);
        await sleep(500);
        return runs.started.length;
      };
      return { started: await startedWith({ global: true }, 2), byDefault: await startedWith({}, 4) };
    },
    both: { started: 2 },
    differs: { byDefault: { bullmq: 2, trunkline: 4, stated: 'applies to each process' } },
  },
  {
    row: '`rateLimit` with `RateLimitError`',
    async bullmq({ queue, add, work, runs, lib: { RateLimitError } }) {
      for (const data of ['limited', 'next']) await add(data);
      let limitedAtMs: number;
      const processor = async () => {
        if (limitedAtMs !== undefined) return await runs.run(Date.now() - limitedAtMs >= 1_900);
        limitedAtMs = Date.now();
        await queue.rateLimit(2_000);
        throw new RateLimitError();
      };
      work(processor, { limiter: { max: 100, duration: 1_000 } });
      return { waited: await runs.reach(2), withRetryLater: runs.started };
    },
    async trunkline({ define, lib: { RetryLater, SlowTenant } }) {
      const waitedWith = async (error: Error) => {
        const { add, work, runs } = define();
        for (const data of ['limited', 'next']) await add(data, { tenant: 'api' });
        let limitedAtMs: number;
        work(async () => {
          if (limitedAtMs !== undefined) return await runs.run(Date.now() - limitedAtMs >= 1_900);
          limitedAtMs = Date.now();
          throw error;
        });
        return await runs.reach(2);
      };
      const [waited, withRetryLater] = await Promise.all(
        [new SlowTenant(2_000), new RetryLater(2_000)].map(waitedWith),
      );
      return { waited, withRetryLater };
    },
    both: { waited: [true, true] },
    differs: { withRetryLater: { bullmq: [true, true], trunkline: [false, true], stated: 'delays only that job' } },
  },
  {
    row: '`lockDuration` (30 s)',
    async bullmq({ add, work, runs, result }) {
      for (const _ of [1, 2]) work(undefined, { lockDuration: 3_000, stalledInterval: 300 });
      const job = await add('held');
      await runs
        .reach(1)
        .then(() => sleep(4_000))
        .then(runs.release);
      return { result: await result(job), ran: runs.started };
    },
    async trunkline({ bus, instance, define }) {
      const { queue, add, runs } = define({ leaseMs: 3_000 });
      for (const each of [bus, await instance()]) each.work(queue, runs.run);
      const job = await add('held');
      await runs
        .reach(1)
        .then(() => sleep(4_000))
        .then(runs.release);
      return { result: await job.result(), ran: runs.started };
    },
    both: { result: 'held', ran: ['held'] },
  },
  {
    row: "A worker's `active`, `completed` and `failed` events (`@OnWorkerEvent`)",
    async bullmq({ add, work, result }) {
      const events: string[] = [];
      work()
        .on('active', ({ data }) => events.push(`started ${data}`))
        .on('completed', (_, value) => events.push(`completed ${value}`))
        .on('failed', (_, error) => events.push(`failed ${error.message}`));
      for (const [data, count] of [
        ['good', 2],
        ['bad', 6],
      ] as const) {
        await outcomeOf(result(await add(data, { attempts: 2, backoff: 200 })));
        await eventually(() => events.length >= count);
      }
      return { events };
    },
    async trunkline({ instance, define }) {
      const { queue, add, runs } = define({ retry: { attempts: 2 } });
      const events: string[] = [];
      const observer = {
        started: (_, { payload }) => events.push(`started ${payload}`),
        completed: (_, __, value) => events.push(`completed ${value}`),
        failed: (_, __, error) => events.push(`failed ${error.message}`),
      };
      (await instance({ observer })).work(queue, runs.run);
      for (const data of ['good', 'bad']) await outcomeOf((await add(data)).result());
      return { events };
    },
    both: {
      events: ['started good', 'completed good', 'started bad', 'failed bad input', 'started bad', 'failed bad input'],
    },
  },
  {
    row: '`QueueEvents`',
    async bullmq({ events, add, work }) {
      const seen: unknown[] = [];
      let hasResult: boolean;
      events.on('waiting', () => seen.push('waiting')).on('active', () => seen.push('running'));
      events.on('progress', ({ data }) => seen.push(data));
      events.on('completed', (event) => (seen.push('completed'), (hasResult = Object.values(event).includes('done'))));
      await add(1);
      work((job) => job.updateProgress(50).then(() => 'done'));
      await eventually(() => seen.includes('completed'));
      return { seen, hasResult };
    },
    async trunkline({ define }) {
      const { jobs, add, work } = define();
      const seen: unknown[] = [];
      let isWatching = false;
      const last = (async () => {
        for await (const event of jobs.watch()) {
          isWatching = true;
          if (event.id === 'a') seen.push(event.value);
          if (event.value === 'completed') return event;
        }
      })();
      await eventually(() => add(0, { delayMs: HOUR_MS }).then(() => isWatching));
      await add(1, { id: 'a' });
      work((_, { progress }) => progress(50).then(() => 'done'));
      return { hasResult: Object.values(await last).includes('done'), seen };
    },
    both: { seen: ['waiting', 'running', 50, 'completed'] },
    differs: { hasResult: { bullmq: true, trunkline: false, stated: 'Events carry no result' } },
  },
];
