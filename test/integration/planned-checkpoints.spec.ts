import { expect, it } from '@jest/globals';
import { Bus, json, topic } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';

it('plans the right to move the checkpoints of a managed subscriber, which only Apache Kafka has', () => {
  const engine = kafka({ brokers: ['127.0.0.1:1'] }); // A plan needs no connection.
  const manager = new Bus({ service: 'admin', engine, clock: nodeClock, random: nodeRandom });
  manager.declare({ manages: [{ contract: topic('orders', json<number>()), group: 'shop' }] });
  const rights = (brokerType) =>
    manager.plan({ brokerType }).acls.filter(({ resourceName }) => resourceName === 'trunkline.tl-checkpoints');
  expect(rights('kafka').map(({ operation }) => operation)).toContain('write');
  expect(rights('trunkline')).toEqual([]);
});
