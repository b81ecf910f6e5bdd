import { expect, it } from '@jest/globals';
import { queue, text } from '@trunkline/bus';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture } from '../../redis-fixture.js';

describeUnless(whyLeftOut('redis-server'), 'a worker on Redis whose event loop is blocked', () => {
  const fixture = new RedisFixture();

  it.each([
    ['the job store', true, 'tl:worker:*'],
    ['the log-based store', false, 'tl:member:*'],
  ])('still counts as alive in %s after Redis has dropped its notifications', async (_, jobStore, ownChannel) => {
    const server = await fixture.server();
    const bus = fixture.bus({ url: server.url, jobStore });
    const Renders = queue('renders', text());
    const done: string[] = [];
    bus.work(Renders, (job) => void done.push(job));
    await bus.start();
    const subscribed = (pattern: string) => server.cli('pubsub', 'channels', pattern).trim();
    const before = subscribed(ownChannel);
    // These calls block the event loop, so the engine neither reads its notifications nor reconnects.
    server.cli('config', 'set', 'client-output-buffer-limit', 'pubsub 1mb 0 0');
    server.cli('eval', `redis.call('PUBLISH', ARGV[1], string.rep('x', 2e6))`, '0', 'tl:{renders/0}:log');
    expect({ notifications: subscribed('tl:{renders/0}:log'), own: subscribed(ownChannel) }).toEqual({
      notifications: '',
      own: before,
    });
    expect(before).not.toBe('');
    await bus.enqueue(Renders, 'page');
    await until('the next job has run', () => done.length === 1);
  });
});
