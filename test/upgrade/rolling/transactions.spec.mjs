import { expect, it } from '@jest/globals';
import { Bus, json, topic } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, freePort } from '@trunkline/testing';
import { TestCli } from '../../../apps/cli/src/in-process.js';
import { SourceTree, whyUnavailable } from '../release.mjs';
import { Deployment } from './deployment.mjs';

describeUnless(whyUnavailable(), 'the released broker, which has no transactions', () => {
  it('is rejected by a transactional handler at start-up, and by the transactions command', async () => {
    const tree = SourceTree.released();
    const deployment = new Deployment({ old: { broker: await tree.bundleBroker() } });
    const port = await freePort();
    const engine = kafka({ brokers: [`127.0.0.1:${port}`] });
    const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
    try {
      await deployment.startBroker('old', 1, port);
      bus.subscribe(topic('ordered', json()), () => {}, { transactional: true });
      await expect(bus.start()).rejects.toThrow(
        '[UNSUPPORTED] subscribe ordered: transactional: true needs transactions, which the kafka engine or its broker does not support; use a current Trunkline broker',
      );
      const listed = await new TestCli(() => `127.0.0.1:${port}`).run(['transactions', 'list']);
      expect(listed).toMatchObject({ code: 1, stderr: expect.stringContaining('do not support transactions') });
    } finally {
      await bus.close();
      await deployment.close();
      tree.close();
    }
  });
});
