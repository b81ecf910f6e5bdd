import { expect, it } from '@jest/globals';
import { every } from '@trunkline/bus';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture } from '../../redis-fixture.js';

describeUnless(whyLeftOut('redis-server'), 'a schedule on Redis', () => {
  const fixture = new RedisFixture();

  it('runs its next time although Redis has lost the tick', async () => {
    const server = await fixture.server();
    const bus = fixture.bus({ url: server.url });
    await bus.start();
    // The only time of this recurrence within weeks.
    const dueAtMs = Math.ceil(Date.now() / 1_000) * 1_000 + 5_000;
    const times: number[] = [];
    await bus.schedule('report', every(dueAtMs / 1_000), ({ atMs }) => void times.push(atMs)).ready();
    server.cli('flushall');
    await until('the run', () => times.length > 0, 20_000);
    expect(times).toEqual([dueAtMs]);
  });
});
