import { type KafkaClient, type TopicPartition, offsetsFor } from '@trunkline/kafka-client';
import { until } from '@trunkline/test-support';

/** Topic configs with which the cleaner works on a log every few seconds. */
export const PROMPT_COMPACTION = {
  'cleanup.policy': 'compact',
  'segment.ms': '1500',
  'min.cleanable.dirty.ratio': '0.01',
};

/** Creates a topic with three replicas. Retries, because a cluster that has just started may lack live brokers. */
export async function createTopic(
  client: KafkaClient,
  name: string,
  partitions: number,
  configs: Readonly<Record<string, string>> = {},
): Promise<void> {
  const topic = { name, partitions, replicationFactor: 3, configs: { 'min.insync.replicas': '2', ...configs } };
  const admin = client.admin();
  await until(`the topic ${name} is created`, async () => {
    const created = (await admin.topics.create([topic])).get(name);
    return created?.ok === true || created?.error?.code === 'TOPIC_ALREADY_EXISTS';
  }, 60_000); // prettier-ignore
}

/** The leader's high watermark. */
export async function highWatermarkOf(client: KafkaClient, source: TopicPartition): Promise<number> {
  const [found] = await offsetsFor(client.cluster, [source], 'latest');
  if (found!.error !== undefined) throw found!.error;
  return found!.offset;
}
