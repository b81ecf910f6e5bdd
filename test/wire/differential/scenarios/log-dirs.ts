import { DescribeLogDirs } from '@trunkline/kafka-protocol';
import { batch, fill } from '../batches.js';
import { type Scenario, everyVersion, scenarios } from '../scenario.js';
import { NO_TOPIC, createTopic } from '../topics.js';

const ANY_ORDER = { unordered: ['topics', 'partitions'] };

export const LOG_DIRS: readonly Scenario[] = [
  ...everyVersion('log dirs', DescribeLogDirs, [1, 5], 'returns sizes', async (conversation, version) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, `dirs-v${version}`, { partitions: 2 });
    await fill(client, topic, [batch(['a', 'b']), batch(['c'])]);
    const topics = [{ topic: topic.name, partitions: [0, 1] }];
    await conversation.send(client, 'sizes', DescribeLogDirs, version, { topics }, ANY_ORDER);
  }),
  ...scenarios('log dirs', {
    'all topics': async (conversation) => {
      const client = await conversation.connect();
      const topic = await createTopic(conversation, client, 'dirs-all', { partitions: 2 });
      const response = await client.send(DescribeLogDirs, 4, { topics: null });
      const found = response.results.map((result) => result.topics.filter(({ name }) => name === topic.name));
      conversation.record('the topic', found, { unordered: ['partitions'] });
    },
    'no topics, unknown topics and a duplicate partition': async (conversation) => {
      const client = await conversation.connect();
      const { name } = await createTopic(conversation, client, 'dirs-none');
      await conversation.send(client, 'none', DescribeLogDirs, 4, { topics: [] });
      await conversation.send(client, 'unknown', DescribeLogDirs, 4, {
        topics: [{ topic: NO_TOPIC.name, partitions: [0] }],
      });
      await conversation.send(client, 'unknown partition', DescribeLogDirs, 4, {
        topics: [{ topic: name, partitions: [9] }],
      });
      await conversation.send(client, 'no partitions', DescribeLogDirs, 4, {
        topics: [{ topic: name, partitions: [] }],
      });
      await conversation.send(client, 'twice', DescribeLogDirs, 4, { topics: [{ topic: name, partitions: [0, 0] }] });
    },
  }),
];
