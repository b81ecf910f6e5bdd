import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type Consumer, cooperativeStickyAssignor, rangeAssignor, stickyAssignor } from '@trunkline/kafka-client';
import { describeUnless, until } from '@trunkline/test-support';
import { ownKafkaSkipReason } from '../client/brokers.js';
import { ThreeNodes } from '../client/three-nodes-fixture.js';

const PORT = 31_060;
/** Each partition has one replica, on node 3, 1, 2, …. Node n is in `rack-n`. */
const SINGLE_REPLICAS = [[3], [1], [2], [3], [1], [2]];

describeUnless(ownKafkaSkipReason, 'racks on three nodes of Apache Kafka', () => {
  let nodes: ThreeNodes;
  beforeAll(async () => {
    nodes = await ThreeNodes.start(PORT);
  }, 120_000);
  afterAll(() => nodes?.close());

  it.each([rangeAssignor, stickyAssignor, cooperativeStickyAssignor])(
    '$name assigns each member the partitions in its rack',
    async (assignor) => {
      const topic = await nodes.topic(SINGLE_REPLICAS);
      const groupId = nodes.name('group');
      const consumers: Consumer[] = [];
      for (let n = 1; n <= 3; n++) {
        const consumer = nodes.newClient().consumer({ reset: 'earliest', clientRack: `rack-${n}` });
        await consumer.subscribe({ groupId, topics: [topic], assignors: [assignor], heartbeatMs: 200 });
        consumers.push(consumer);
      }
      const assignments = (): string[] =>
        consumers.map(({ assignment }) =>
          assignment
            .map(({ partition }) => partition)
            .toSorted((left, right) => left - right)
            .join(' '),
        );
      await until('each member has two partitions', () => assignments().every((partitions) => partitions.length === 3));
      expect(assignments()).toEqual(['1 4', '2 5', '0 3']);
      await Promise.all(consumers.map((consumer) => consumer.close()));
    },
  );
});
