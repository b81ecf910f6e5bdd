import {
  type AcknowledgeResult,
  KafkaClient,
  ShareConsumer,
  type ShareConsumerOptions,
  type ShareRecord,
} from '@trunkline/kafka-client';
import { IncrementalAlterConfigs } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { nodePorts } from './brokers.js';
import { ClientFixture, type BorrowedBroker } from './client-fixture.js';

const GROUP_RESOURCE = 32;
const SET = 0;

/** Settings of our broker that shorten the waits for locks and assignments. */
export const SHORT_WAITS = {
  'group.share.min.record.lock.duration.ms': '1000',
  'group.share.min.heartbeat.interval.ms': '200',
  'group.share.heartbeat.interval.ms': '200',
  'offsets.topic.num.partitions': '2',
};

/** A client for a running broker, with its own topics and share consumers. */
export class ShareFixture extends ClientFixture {
  readonly #consumers: { readonly consumer: ShareConsumer; readonly client: KafkaClient | undefined }[] = [];

  constructor(running: BorrowedBroker) {
    super(running, 'share');
  }

  /** Configures a new group that reads from the beginning, with any additional configs. */
  async group(configs: Readonly<Record<string, string>> = {}): Promise<string> {
    const resourceName = this.name('group');
    const all = { 'share.auto.offset.reset': 'earliest', ...configs };
    const entries = Object.entries(all).map(([name, value]) => ({ name, configOperation: SET, value }));
    const resources = [{ resourceType: GROUP_RESOURCE, resourceName, configs: entries }];
    const request = { resources, validateOnly: false };
    const { body } = await this.client.cluster.request({ kind: 'anyone' }, IncrementalAlterConfigs, request);
    const { errorCode, errorMessage } = body.responses[0]!;
    if (errorCode !== 0) throw new Error(`group ${resourceName}: ${errorMessage}`);
    // The controller responds before the broker has the configs. A group that started in between would use the
    // defaults.
    const admin = this.client.admin();
    const resource = { type: 'group', name: resourceName } as const;
    await until(`${resourceName} has its configs`, async () => {
      const described = (await admin.configs.describe([resource])).value(resource);
      return entries.every(({ name, value }) => described.get(name)?.value === value);
    });
    return resourceName;
  }

  /** Writes the values as one batch. */
  async produce(topic: string, values: readonly string[], partition = 0): Promise<void> {
    await this.writeValues(topic, partition, values);
  }

  consumer(topics: readonly string[], options: ShareConsumerOptions, client?: KafkaClient): ShareConsumer {
    const consumer = new ShareConsumer((client ?? this.client).cluster, options);
    this.#consumers.push({ consumer, client });
    consumer.subscribe(topics);
    return consumer;
  }

  /** Creates a consumer with its own client, so that a test can drop its connections. */
  async isolatedConsumer(topics: readonly string[], options: ShareConsumerOptions) {
    const client = new KafkaClient({ bootstrap: this.bootstrap }, nodePorts());
    await client.connect();
    return { client, consumer: this.consumer(topics, options, client) };
  }

  override async close(): Promise<void> {
    await Promise.all(this.#consumers.map(({ consumer }) => consumer.close()));
    for (const { client } of this.#consumers) await client?.close();
    await super.close();
  }
}

/** Polls until the consumer has received `count` records or the timeout expires. */
export async function take(consumer: ShareConsumer, count: number, timeoutMs = 20_000): Promise<ShareRecord[]> {
  const taken: ShareRecord[] = [];
  const untilMs = Date.now() + timeoutMs;
  while (taken.length < count && Date.now() < untilMs) taken.push(...(await consumer.poll(500)));
  return taken;
}

export function valuesOf(records: readonly ShareRecord[]): string[] {
  return records.map(({ value }) => new TextDecoder().decode(value!));
}

/** Formats each acknowledged range as `accept 0-2 ok`, with the error code in place of `ok` if it failed. */
export function summarize(results: readonly AcknowledgeResult[]): string[] {
  return results.flatMap(({ ranges, error }) =>
    ranges.map(({ type, firstOffset, lastOffset }) => `${type} ${firstOffset}-${lastOffset} ${error?.code ?? 'ok'}`),
  );
}
