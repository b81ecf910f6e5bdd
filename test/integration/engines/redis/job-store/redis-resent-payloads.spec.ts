import { expect, it } from '@jest/globals';
import { queue, text } from '@trunkline/bus';
import { TestClaims, describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { fixture, startRelay } from './redis-job-store-fixture.js';

describeUnless(whyLeftOut('redis-server'), 'the large payload of an enqueue that Redis receives twice', () => {
  it.each([
    { contract: {}, options: { dedupeId: 'a', dedupeMs: 3_600_000 } },
    { contract: { maxWaiting: 1 }, options: {} },
  ])('stays if the response and the key of its sender are lost: %j', async ({ contract, options }) => {
    const [server, claims, pages] = [await fixture.server(), new TestClaims(), [] as string[]];
    const [relay, Pages] = [await startRelay(server), queue('pages', text(), contract)];
    const sender = fixture.bus({ url: relay.url }, { claims });
    await sender.start();
    relay.lose = '*3\r\n$0\r\n\r\n:1\r\n'; // The outcome and the last offset, which start the append's result.
    // The key expires after ten minutes, as it does while a sender's machine is suspended.
    relay.onLoss = () => void server.cli('del', ...server.cli('keys', 'tl:{pages/*:sender:*').split('\n'));
    await sender.enqueue(Pages, 'page', options).catch((error) => expect(error.code).toBe('QUEUE_FULL'));
    expect({ lose: relay.lose, stored: claims.texts }).toEqual({ lose: undefined, stored: ['page'] });

    await sender.work(Pages, (page) => void pages.push(page)).ready();
    await until('the job has run', () => pages.length > 0);
    expect(pages).toEqual(['page']);
  });
});
