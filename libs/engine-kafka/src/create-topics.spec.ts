import { expect, it } from '@jest/globals';
import { deadLetterChannels } from '@trunkline/bus/engine';
import { type Admin, KafkaError } from '@trunkline/kafka-client';
import { createPlannedTopics } from './create-topics.js';
import { topicConfigs } from './topic-configs.js';

const DAY_MS = 86_400_000;
const { letters, markers } = deadLetterChannels('orders.shop');
const planned = [letters, markers, { channel: 'orders', retentionMs: 366 * DAY_MS }].map((spec) => ({
  name: spec.channel,
  configs: topicConfigs(spec, { maxMessageBytes: 1_000, withFlush: false }),
}));

it('plans markers that outlive the 366 days of their dead letters', () => {
  expect(planned.map(({ configs }) => Number(configs['retention.ms']) / DAY_MS)).toEqual([366, 403, 366]);
});

it("gives up the retention of dead letters, but not a contract's, on a service that allows 90 days", async () => {
  const outcomeOf = ({ configs }: (typeof planned)[number]) =>
    Number(configs['retention.ms']) > 90 * DAY_MS ? { error: new KafkaError('POLICY_VIOLATION', 'too long') } : {};
  const create = async (topics: typeof planned) => new Map(topics.map((topic) => [topic.name, outcomeOf(topic)]));
  const created = await createPlannedTopics({ topics: { create } } as unknown as Admin, planned);
  expect(created.map(({ error }) => error?.code)).toEqual([undefined, undefined, 'POLICY_VIOLATION']);
});
