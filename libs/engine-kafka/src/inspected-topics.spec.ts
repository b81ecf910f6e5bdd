import { expect, it } from '@jest/globals';
import type { KafkaClient } from '@trunkline/kafka-client';
import { ManualClock } from '@trunkline/test-support';
import { KafkaInspector } from './inspector.js';

const TOPICS = ['__consumer_offsets', 'mail', 'mail.workers.dead', 'trunkline.pauses'];

it.each([
  ['named channels', { channels: ['trunkline.pauses'], groups: [] }, ['trunkline.pauses']],
  ['a list of groups', { channels: ['mail'] }, ['__consumer_offsets', 'mail']],
  ['everything', {}, TOPICS],
])('describes only the topics that it needs for %s', async (_, selection, expected) => {
  const described: string[] = [];
  const admin = {
    cluster: { describe: async () => ({ brokers: [] }) },
    groups: { list: async () => [] },
    topics: {
      list: async () => TOPICS.map((name) => ({ name })),
      describe: async (names: string[]) => (described.push(...names), new Map()),
    },
  };
  const options = { clock: new ManualClock(), signal: new AbortController().signal, timeoutMs: 1_000 };
  await new KafkaInspector({ admin: () => admin } as unknown as KafkaClient, false, options).state(selection);
  expect(described).toEqual(expected);
});
