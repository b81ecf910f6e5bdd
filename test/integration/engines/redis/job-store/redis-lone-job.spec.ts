import { expect, it } from '@jest/globals';
import { describeUnless, whyLeftOut } from '@trunkline/test-support';
import { NOW, claim, complete, fixture, job, openQueue } from './redis-job-store-fixture.js';

describeUnless(whyLeftOut('redis-server'), 'a lone job on Redis', () => {
  it('reads no counter of the index whose value follows from the totals', async () => {
    const server = await fixture.server();
    const time = { ms: 1_800_000_000_000 };
    const { engine, queue, join } = await openQueue(server, { jobTimeMs: () => time.ms });
    const worker = await join();
    await engine.publish([job('first')]);
    await complete(worker, await claim(worker));
    await claim(worker, 1, NOW);
    time.ms += 1;
    const readsOf = async (action: () => Promise<unknown>) => {
      server.cli('config', 'resetstat');
      await action();
      const stats = server.cli('info', 'commandstats');
      return Number(/cmdstat_hmget:calls=(\d+)/.exec(stats)?.[1] ?? 0);
    };

    const reads = {
      append: await readsOf(() => engine.publish([job('second')])),
      claim: await readsOf(() => claim(worker)),
    };

    expect(reads).toEqual({ append: 0, claim: 0 });
    expect((await queue.stats()).counts).toMatchObject({ waiting: 0, running: 1 });
  });
});
