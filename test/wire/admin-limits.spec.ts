import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import {
  AlterConfigs,
  CreatePartitions,
  CreateTopics,
  DeleteTopics,
  DescribeConfigs,
  DescribeTopicPartitions,
  Metadata,
} from '@trunkline/kafka-protocol';
import { type TestBroker, startTestBroker } from '@trunkline/test-support';
import { BROKER, NO_ID, TOPIC, codes, create, metadataOf, topic } from './admin-fixture.js';

const MANY = 10_001;
const names = Array.from({ length: MANY }, (_, index) => `t-${index}`);

let broker: TestBroker;
beforeAll(async () => {
  broker = await startTestBroker({ config: { 'auto.create.topics.per.second': '1' } });
  await create(broker, [topic('a')]);
});
afterAll(() => broker.stop());

/** Returns the distinct error codes of the results. */
function onlyCode(results: Parameters<typeof codes>[0]): readonly string[] {
  return [...new Set(codes(results).map((code) => code.split(' ').at(-1) ?? ''))];
}

describe('a request with more than ten thousand changes', () => {
  it('is rejected entirely when it creates topics', async () => {
    const { topics } = await broker.send(CreateTopics, 7, {
      topics: names.map((name) => topic(name)),
      timeoutMs: 1000,
    });
    expect([topics.length, onlyCode(topics)]).toEqual([MANY, ['POLICY_VIOLATION']]);
  });

  it('is rejected entirely when it deletes topics', async () => {
    const topics = names.map((name) => ({ name, topicId: NO_ID }));
    const { responses } = await broker.send(DeleteTopics, 6, { topics, timeoutMs: 1000 });
    expect([responses.length, onlyCode(responses)]).toEqual([MANY, ['POLICY_VIOLATION']]);
  });

  it('is rejected entirely when it adds partitions', async () => {
    const topics = names.map((name) => ({ name, count: 2, assignments: null }));
    const { results } = await broker.send(CreatePartitions, 3, { topics, timeoutMs: 1000, validateOnly: false });
    expect([results.length, onlyCode(results)]).toEqual([MANY, ['POLICY_VIOLATION']]);
  });

  it('is rejected entirely when it alters configs', async () => {
    const resources = names.map((resourceName) => ({ resourceType: TOPIC, resourceName, configs: [] }));
    const { responses } = await broker.send(AlterConfigs, 2, { resources, validateOnly: false });
    expect([responses.length, onlyCode(responses)]).toEqual([MANY, ['POLICY_VIOLATION']]);
  });
});

describe('a large read request', () => {
  it('auto-creates no more topics than the rate limit allows, and returns a result for every topic', async () => {
    // A new connection, because one that has deleted topics is told that they are unknown.
    const { topics } = await broker.connect().send(Metadata, 13, { topics: names.map((name) => ({ name })) });
    expect(topics).toHaveLength(MANY);
    expect(topics.filter(({ errorCode }) => errorCode === 0)).toHaveLength(11);
    expect((await metadataOf(broker, null)).topics).toHaveLength(12);
  });

  it('gets a prompt response when it repeats a resource ten thousand times', async () => {
    const resource = { resourceType: BROKER, resourceName: '1', configurationKeys: ['num.partitions'] };
    const startedMs = performance.now();
    const { results } = await broker.send(DescribeConfigs, 4, { resources: Array(MANY).fill(resource) });
    expect([results.length, onlyCode(results)]).toEqual([MANY, ['NONE']]);
    const described = await broker.send(DescribeTopicPartitions, 0, { topics: names.map((name) => ({ name })) });
    expect(described.topics).toHaveLength(MANY);
    expect(performance.now() - startedMs).toBeLessThan(5000);
  });

  it('is rejected when it names more than twenty thousand resources', async () => {
    const resource = { resourceType: BROKER, resourceName: '1', configurationKeys: null };
    const { results } = await broker.send(DescribeConfigs, 4, { resources: Array(20_001).fill(resource) });
    expect(onlyCode(results)).toEqual(['POLICY_VIOLATION']);
  });
});
