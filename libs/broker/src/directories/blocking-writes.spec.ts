import fs from 'node:fs';
import { afterEach, expect, it, jest } from '@jest/globals';
import { CreateTopics } from '@trunkline/kafka-protocol';
import { type TestBroker, startTestBroker } from '@trunkline/test-support';
import { produce } from '../../test/requests.js';

let broker: TestBroker;
afterEach(async () => {
  jest.restoreAllMocks();
  await broker.stop();
});

it.each([
  { ofBroker: 'group-commit', ofTopic: 'group-commit', blocks: false },
  { ofBroker: 'group-commit', ofTopic: 'os', blocks: false },
  { ofBroker: 'os', ofTopic: 'os', blocks: true },
])(
  'flush=$ofBroker and trunkline.flush=$ofTopic write on the event loop: $blocks',
  async ({ ofBroker, ofTopic, blocks }) => {
    broker = await startTestBroker({ config: { flush: ofBroker } });
    const configs = [{ name: 'trunkline.flush', value: ofTopic }];
    const topics = [{ name: 'orders', numPartitions: 1, replicationFactor: 1, assignments: [], configs }];
    await broker.send(CreateTopics, 7, { topics, timeoutMs: 10_000 });
    const writes = jest.spyOn(fs, 'writeSync');
    await produce(broker.send.bind(broker), 'orders', 0, 'placed');
    expect(writes.mock.calls.some(([, bytes]) => Buffer.from(bytes).includes('placed'))).toBe(blocks);
  },
);
