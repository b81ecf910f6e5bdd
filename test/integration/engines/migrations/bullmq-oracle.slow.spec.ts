// Runs each row of the feature tables in docs/migrating/bullmq.md on the real BullMQ and on Trunkline.
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { describeUnless, startRedis, whyLeftOut } from '@trunkline/test-support';
import { EmbeddedBroker } from 'trunkline/embedded';
import { SCENARIOS } from './bullmq-oracle/index.js';
import { bullMqSide, trunklineSide } from './bullmq-oracle/sides.js';

describeUnless(whyLeftOut('redis-server'), 'a port from BullMQ', () => {
  let redis: Awaited<ReturnType<typeof startRedis>>;
  let broker: EmbeddedBroker;
  let count = 0;
  const opened: { close(): unknown }[] = [];
  const keep = <T extends (typeof opened)[number]>(each: T) => (opened.push(each), each);

  beforeAll(async () => {
    [redis, broker] = await Promise.all([startRedis(), EmbeddedBroker.start({ memory: true })]);
  });
  afterEach(async () => {
    for (const each of opened.splice(0).toReversed()) await each.close();
  });
  afterAll(() => Promise.all([redis?.close(), broker?.close()]));

  describe.each(SCENARIOS)('$row', ({ bullmq, trunkline, both, differs = {} }) => {
    const expected = (system: 'bullmq' | 'trunkline') => ({
      ...both,
      ...Object.fromEntries(Object.entries(differs).map(([name, values]) => [name, values[system]])),
    });

    if (typeof bullmq === 'function') {
      it('on BullMQ', async () => {
        expect(await bullmq(await bullMqSide(`q${count++}`, redis.url, keep))).toEqual(expected('bullmq'));
      });
    }

    it.each(['the broker', 'Redis'])('on %s', async (server) => {
      const side = await trunklineSide(`q${count++}`, server === 'Redis' ? redis.url : broker.bootstrap, keep);
      expect(await trunkline(side)).toEqual(expected('trunkline'));
    });
  });
});
