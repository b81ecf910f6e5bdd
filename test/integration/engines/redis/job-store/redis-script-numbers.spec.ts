import { expect, it, jest } from '@jest/globals';
import { json, queue, topic } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { describeUnless, itUnless, redisVersion, until, whyLeftOut } from '@trunkline/test-support';
import { inspect } from '../../inspect.js';
import { Connection } from '../../../../../libs/engine-redis/src/connection/connection.js';
import { RedisFixture } from '../../redis-fixture.js';
import { MixedWorkload } from '../redis-mixed-workload.js';

/** Replaces `redis` in a script. It adds every command to the set `commands`, and those with a number to `numbers`. */
const AUDIT = `local redis = (function(real)
  local function audited(run)
    return function(name, ...)
      real.call('SADD', 'commands', name)
      for _, word in ipairs({ ... }) do
        if type(word) == 'number' then real.call('SADD', 'numbers', name) end
      end
      return run(name, ...)
    end
  end
  return setmetatable({ call = audited(real.call), pcall = audited(real.pcall) }, { __index = real })
end)(redis)
`;

const WHY_NO_EXPONENTS = /^7\.2\.[0-4]$/.test(redisVersion() ?? '')
  ? undefined
  : 'TRUNKLINE_REDIS_SERVER does not name Redis 7.2.0 to 7.2.4';

describeUnless(whyLeftOut('redis-server'), 'the scripts of the Redis engine', () => {
  const fixture = new RedisFixture();

  it('pass no Lua number to a command, because its format depends on the version of Redis', async () => {
    const spy = jest.spyOn(Connection.prototype, 'run');
    spy.mockImplementation(function (this: Connection, { lua }, keys, args, asBytes) {
      const audited = lua.replace(/^(#!.*\n)?/, `$1${AUDIT}`);
      return this.command('eval', [audited, keys.length, ...keys, ...args], asBytes);
    });
    fixture.defer(() => spy.mockRestore());
    const server = await fixture.server();
    for (const jobStore of [true, false]) {
      const bus = fixture.bus({ url: server.url, jobStore, prefix: `store-${jobStore}`, compactionLagMs: 1 });
      const workload = new MixedWorkload(1);
      const Limited = queue('limited', json<number>(), { tracked: true });
      const Prices = topic('prices', json<number>(), { compact: true });
      workload.handle(bus);
      bus.work(Limited, () => {}, { globalConcurrency: 1, rate: { count: 5, perMs: 100, global: true } });
      await bus.start();
      for (const round of [0, 1, 2]) {
        await workload.sendRound(bus);
        await bus.publish(Prices, round, { key: 'tea' });
      }
      const { id } = await bus.enqueue(Limited, 1, { delayMs: 50 });
      await bus.job(Limited, id).result();
      await until('every message has run', () => workload.isComplete);
      await bus.backlog(Limited);
      await bus.jobs(Limited).purge();
      await inspect(busInternals(bus).connection.engine);
      await bus.drain(5_000);
    }
    const members = (key: string) => server.cli('smembers', key).split('\n').filter(Boolean).toSorted();
    expect(members('commands')).toEqual(expect.arrayContaining(['LINDEX', 'XADD', 'ZRANGEBYLEX']));
    expect(members('numbers')).toEqual([]);
  });

  for (const jobStore of [true, false]) {
    itUnless(WHY_NO_EXPONENTS, `run the 100,000,000th job of a partition, with jobStore: ${jobStore}`, async () => {
      const server = await fixture.server();
      const bus = fixture.bus({ url: server.url, jobStore });
      const Mail = queue('mail', json<number>(), { partitions: 1 });
      const jobs = [99_999_998, 99_999_999, 100_000_000, 100_000_001];
      server.cli('set', 'tl:{mail/0}:end', '99999997');
      await bus.start();
      for (const job of jobs) await bus.enqueue(Mail, job, { key: 'ada' });
      const done: number[] = [];
      const retry = { attempts: 2 };
      const handler = (job: number, { attempt }: { attempt: number }) => {
        if (attempt === 1) throw new Error('planned failure');
        done.push(job);
      };
      bus.work(Mail, handler, { retry });
      await until('all jobs have run', () => done.length === jobs.length);
      expect(done).toEqual(jobs);
    });
  }
});
