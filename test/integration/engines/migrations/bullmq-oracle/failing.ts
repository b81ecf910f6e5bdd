import { type Scenario, eventually, outcomeOf } from './scenario.js';

async function notFound(): Promise<never> {
  const { NotFoundException } = await import('@nestjs/common');
  throw new NotFoundException();
}

export const FAILING: Scenario[] = [
  {
    row: '`attempts` and `backoff` of a job',
    async bullmq({ queue, add, work, runs, result }) {
      work();
      await outcomeOf(result(await add('bad', { attempts: 3 })));
      const attempts = runs.started.length;
      for (let count = 0; count < 10; count++) await add('bad', { attempts: 2, backoff: 600_000 });
      await eventually(async () => (await queue.getDelayedCount()) === 10);
      const isEarly = (await queue.getDelayed()).some(({ delay }) => delay < 599_000);
      return { attempts, isEarly, isEarlyByDefault: isEarly, many: await outcomeOf(add(1, { attempts: 101 })) };
    },
    async trunkline({ define, lib: { fixed } }) {
      const isEarlyWith = async (ofJob: object, ofHandler: object) => {
        const { jobs, add, work } = define();
        work(undefined, { retry: ofHandler });
        for (let count = 0; count < 10; count++) await add('bad', { retry: { attempts: 2, ...ofJob } });
        await eventually(async () => (await jobs.counts()).retrying === 10);
        return (await jobs.list()).jobs.some(({ times }) => times.retryAtMs - times.startedAtMs < 599_000);
      };
      const { add, work, runs } = define();
      work();
      await outcomeOf((await add('bad', { retry: { attempts: 3, backoff: fixed(0) } })).result());
      return {
        attempts: runs.started.length,
        isEarly: await isEarlyWith({}, { backoff: () => 600_000 }),
        isEarlyByDefault: await isEarlyWith({ backoff: fixed(600_000) }, {}),
        many: await outcomeOf(add(1, { retry: { attempts: 101 } })),
      };
    },
    both: { attempts: 3, isEarly: false },
    differs: {
      isEarlyByDefault: { bullmq: false, trunkline: true, stated: 'Jitter shortens' },
      many: { bullmq: 'resolved', trunkline: 'rejected', stated: 'at most 100 attempts' },
    },
  },
  {
    row: '`attemptsStarted`, `opts.attempts`, `attemptsMade + 1 >= opts.attempts`',
    async bullmq({ add, work, result, lib: { DelayedError } }) {
      const seen: string[] = [];
      work(async (job, token) => {
        seen.push(`${job.attemptsStarted} of ${job.opts.attempts}: ${job.attemptsMade + 1 >= job.opts.attempts}`);
        if (seen.length > 1) throw new Error('failed');
        await job.moveToDelayed(Date.now(), token);
        throw new DelayedError();
      });
      await outcomeOf(result(await add(1, { attempts: 2 })));
      return { seen };
    },
    async trunkline({ define, lib: { RetryLater } }) {
      const { add, work } = define();
      const seen: string[] = [];
      work((_, { attempt, maxAttempts, isLastAttempt }) => {
        seen.push(`${attempt} of ${maxAttempts}: ${isLastAttempt}`);
        throw seen.length > 1 ? new Error('failed') : new RetryLater(0);
      });
      await outcomeOf((await add(1, { retry: { attempts: 2 } })).result());
      return { seen };
    },
    both: { seen: ['1 of 2: false', '2 of 2: false', '3 of 2: true'] },
  },
  {
    row: '`UnrecoverableError`',
    async bullmq({ queue, add, work, result, lib: { UnrecoverableError } }) {
      work(() => Promise.reject(new UnrecoverableError('no such user')));
      await outcomeOf(result(await add(1, { jobId: 'a', attempts: 3 })));
      const { attemptsStarted, failedReason } = await queue.getJob('a');
      return { attempts: attemptsStarted, reason: failedReason };
    },
    async trunkline({ define, lib: { Reject } }) {
      const { add, work } = define({ retry: { attempts: 3 } });
      work(() => Promise.reject(new Reject('no such user')));
      const job = await add(1);
      await outcomeOf(job.result());
      const { attempt, error } = await job.status();
      return { attempts: attempt, reason: error.text };
    },
    both: { attempts: 1, reason: 'no such user' },
  },
  {
    row: 'A 4xx `HttpException`, such as `NotFoundException`, is retried',
    async bullmq({ add, work, runs, result }) {
      work(() => runs.run(1).then(notFound));
      await outcomeOf(result(await add(1, { attempts: 2 })));
      return { attempts: runs.started.length, byDefault: runs.started.length };
    },
    async trunkline({ instance, define, lib: { Work } }) {
      const attemptsWith = async (options: object) => {
        const { queue, add, runs } = define({ retry: { attempts: 2 } });
        class Processor {
          @Work(queue)
          process() {
            return runs.run(1).then(notFound);
          }
        }
        await instance(options, [Processor]);
        await outcomeOf((await add(1)).result());
        return runs.started.length;
      };
      return { attempts: await attemptsWith({ retryHttpExceptions: true }), byDefault: await attemptsWith({}) };
    },
    both: { attempts: 2 },
    differs: { byDefault: { bullmq: 2, trunkline: 1, stated: '`retryHttpExceptions: true`' } },
  },
  {
    row: 'Stalled jobs: `stalledInterval`, `maxStalledCount` (1) and the `stalled` event',
    async bullmq({ add, work, result, crashWorker, queue }) {
      const job = await add(1);
      await crashWorker().then(crashWorker);
      const starts = (await queue.getJob(job.id)).attemptsStarted;
      work(undefined, { stalledInterval: 500 });
      return { starts, afterTwoCrashes: await outcomeOf(result(job)) };
    },
    async trunkline({ define }) {
      const { add, work, crashWorker } = define();
      const job = await add(1);
      await crashWorker().then(crashWorker);
      const starts = (await job.status()).attempt;
      work();
      return { starts, afterTwoCrashes: await outcomeOf(job.result()) };
    },
    both: { starts: 2 },
    differs: { afterTwoCrashes: { bullmq: 'rejected', trunkline: 'resolved', stated: 'five crashes in a row' } },
  },
  {
    row: 'Cleaning up after the last attempt',
    async bullmq({ add, work, result }) {
      const cleaned: string[] = [];
      const worker = work();
      await add('bad', { jobId: 'earlier' });
      await result(await add('good'));
      worker.on('failed', (job) => job.attemptsMade === job.opts.attempts && cleaned.push(job.id));
      await add('bad', { jobId: 'later', attempts: 2 });
      await eventually(() => cleaned.includes('later'));
      return { cleaned, byDefault: cleaned };
    },
    async trunkline({ bus, define }) {
      const cleanedWith = async (options: object) => {
        const { queue, add, work } = define();
        const cleaned: string[] = [];
        work();
        await outcomeOf((await add('bad', { id: 'earlier' })).result());
        await bus.onJobFailed(queue, (_, { jobId }) => void cleaned.push(jobId), options).ready();
        await add('bad', { id: 'later', retry: { attempts: 2 } });
        await eventually(() => cleaned.includes('later'));
        return cleaned;
      };
      return { cleaned: await cleanedWith({ from: 'latest' }), byDefault: await cleanedWith({}) };
    },
    both: { cleaned: ['later'] },
    differs: { byDefault: { bullmq: ['later'], trunkline: ['earlier', 'later'], stated: "`from: 'latest'`" } },
  },
  {
    row: '`retry`, also after `updateData`',
    async bullmq({ add, work, runs, result, idle }) {
      work();
      const job = await add('bad', { attempts: 2 });
      await outcomeOf(result(job));
      await job.retry().then(idle);
      const furtherAttempts = runs.started.length - 2;
      await job.updateData('corrected');
      await job.retry().then(idle);
      return { furtherAttempts, result: await result(job) };
    },
    async trunkline({ define }) {
      const { add, work, runs } = define({ retry: { attempts: 2 } });
      work();
      const job = await add('bad');
      await outcomeOf(job.result());
      await job.retry();
      await outcomeOf(job.result());
      const furtherAttempts = runs.started.length - 2;
      await job.retry({ payload: 'corrected' });
      return { furtherAttempts, result: await job.result() };
    },
    both: { result: 'corrected' },
    differs: { furtherAttempts: { bullmq: 1, trunkline: 2, stated: 'all its attempts again' } },
  },
  {
    row: '`getFailed`, `retryJobs`',
    async bullmq({ queue, add, work, runs, idle }) {
      work(() => runs.run(runs.started.length < 2 ? 'bad' : 'good'));
      await Promise.all([add(1), add(2)]).then(idle);
      const reasons = (await queue.getFailed()).map(({ failedReason }) => failedReason);
      await queue.retryJobs().then(idle);
      return { reasons, ...(await queue.getJobCounts('completed', 'failed')) };
    },
    async trunkline({ define }) {
      const { jobs, add, work, runs, idle } = define();
      work(() => runs.run(runs.started.length < 2 ? 'bad' : 'good'));
      await Promise.all([add(1), add(2)]).then(idle);
      const reasons = (await jobs.list({ state: 'failed' })).jobs.map(({ error }) => error.text);
      await jobs.retry().then(idle);
      const { completed, failed } = await jobs.counts();
      return { reasons, completed, failed };
    },
    both: { reasons: ['bad input', 'bad input'], completed: 2, failed: 0 },
  },
];
