// 0.4.0 does not write the index from which the channels of a large Redis database are listed.
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { text, topicPattern } from '@trunkline/bus';
import { describeUnless, until, whyLeftOut } from '@trunkline/testing';
import { RedisFixture } from '../../integration/engines/redis-fixture.ts';
import { runProgram } from '../data/program.mjs';
import { FIFTH_RELEASE, REPOSITORY, SourceTree, whyUnavailable } from '../release.mjs';

const fixture = new RedisFixture();

async function setUp() {
  const server = await fixture.server();
  server.cli('eval', `for i = 1, 20000 do redis.call('SET', 'session:' .. i, 'x') end`, '0');
  const tree = SourceTree.released(FIFTH_RELEASE);
  fixture.defer(() => tree.close());
  const program = await tree.bundle(join(REPOSITORY, 'test/upgrade/rolling/publish-once.mjs'));
  const { url } = server;
  return { url, publish: (name, isAnnounced) => runProgram(program, { url, name, isAnnounced }, tree.root) };
}

describeUnless(whyUnavailable(FIFTH_RELEASE) ?? whyLeftOut('redis-server'), 'a new topic of 0.4.0', () => {
  it('reaches a pattern at its next refresh, without an announcement', async () => {
    const { url, publish } = await setUp();
    const bus = fixture.bus({ url });
    const received = [];
    bus.subscribe(topicPattern(/^orders\./, text(), { refreshMs: 100 }), (name) => void received.push(name));
    await bus.start();
    for (const name of ['orders.eu', 'orders.us']) {
      await publish(name, false);
      await until(`the event of ${name}`, () => received.includes(name), 15_000);
    }
  });

  it('is listed for tools once it is announced', async () => {
    const { url, publish } = await setUp();
    const tool = await fixture.engine({ url });
    for (const channel of ['orders.eu', 'orders.us']) {
      await publish(channel, true);
      expect(await tool.capabilities.listChannels()).toContainEqual({ channel, isWork: false });
    }
  });
});
