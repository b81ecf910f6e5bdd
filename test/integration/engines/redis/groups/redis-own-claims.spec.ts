import { expect, it } from '@jest/globals';
import { fromUtf8 } from '@trunkline/kernel';
import { describeUnless, until, whyLeftOut } from '@trunkline/testing';
import { Keys, leasingKeys } from '../../../../../libs/engine-redis/src/keys.js';
import { RedisFixture, numbered, publish } from '../../redis-fixture.js';

const KEYS = leasingKeys(new Keys('tl').partition('jobs', 0), 'g');

describeUnless(whyLeftOut('redis-server'), 'a lone worker whose own claims have expired on Redis', () => {
  const fixture = new RedisFixture();

  /** Each job gets a claim of its own, and runs until it is finished. No renewal is due during a test. */
  async function startWorker(jobs: readonly string[]) {
    const server = await fixture.server();
    const engine = await fixture.engine({ url: server.url, graceMs: 600_000 });
    await engine.ensure([{ channel: 'jobs', isWork: true }]);
    const runs: string[] = [];
    const finishers = new Map<string, () => void>();
    const mode = { kind: 'group', group: 'g', leases: true } as const;
    const options = { channels: ['jobs'], mode, order: 'none', concurrency: 64, from: 'earliest' } as const;
    const subscription = await engine.subscribe(options, (job) => {
      runs.push(fromUtf8(job.value!));
      return new Promise((resolve) => finishers.set(fromUtf8(job.value!), resolve));
    });
    fixture.defer(() => subscription.close(0));
    const run = async (job: string) => {
      await publish(engine, 'jobs', [job]);
      await until(`${job} runs`, () => runs.includes(job));
    };
    for (const job of jobs) await run(job);
    const lag = () => engine.capabilities.lag!('jobs', 'g');
    const expireAll = () => server.cli('zunionstore', KEYS.expiries, '1', KEYS.expiries, 'weights', '0');
    return { server, runs, finishers, run, lag, expireAll };
  }

  it('keeps its running job when a claim reaches Redis before the renewal', async () => {
    const { runs, run, expireAll } = await startWorker(['first']);
    expireAll();
    await run('second');
    await run('third');
    expect(runs).toEqual(['first', 'second', 'third']);
  });

  it.each([6, 40])('recovers only the claim whose settlement Redis has lost, of %i', async (count) => {
    const jobs = numbered('job', count);
    const { server, runs, finishers, run, lag, expireAll } = await startWorker(jobs);
    const forEachKey = (lua: string) =>
      server.cli('eval', `for _, key in ipairs(KEYS) do ${lua} end`, String(KEYS.all.length), ...KEYS.all);
    forEachKey(`redis.call('COPY', key, 'copy:' .. key)`);
    finishers.get('job 5')!();
    await until('it is settled', async () => (await lag()) === count - 1);
    forEachKey(`redis.call('COPY', 'copy:' .. key, key, 'REPLACE')`);
    expireAll();
    await until('it runs again', () => runs.length > jobs.length);
    await run('last');
    expect(runs).toEqual([...jobs, 'job 5', 'last']);
  });
});
