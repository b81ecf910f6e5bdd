import { type FetchedPartition, Fetcher, type KafkaClient } from '@trunkline/kafka-client';
import { fromUtf8 } from '@trunkline/kernel';
import type { TopicHistory } from './history.js';
import type { SimHost } from './host.js';

/**
 * A process that reads every partition of a topic from offset 0, without a group. It must get each record exactly once.
 */
export class SimFetcher {
  readonly violations: string[] = [];
  readonly positions: number[];
  readonly #fetcher: Fetcher;
  readonly #client: KafkaClient;

  constructor(
    readonly host: SimHost,
    readonly history: TopicHistory,
  ) {
    this.positions = Array.from({ length: history.partitions }, () => 0);
    this.#client = host.client();
    const { random } = host.sim;
    const options = {
      reset: 'none' as const,
      push: host.usesPush,
      maxWaitMs: 1 + random.below(500),
      partitionMaxBytes: random.chance(50) ? 1_000 : 100_000,
      requestTimeoutMs: 1_500,
    };
    this.#fetcher = new Fetcher(this.#client.cluster, options, {
      records: (fetched) => this.#onRecords(fetched),
      failed: (topic, partition, error) =>
        void this.violations.push(`${host.name} of ${topic}/${partition}: ${error.message}`),
    });
    for (let partition = 0; partition < history.partitions; partition++) this.#fetcher.add(history.topic, partition, 0);
  }

  #onRecords({ topic, partition, batches, sizeBytes }: FetchedPartition): void {
    const { host, history } = this;
    for (const batch of batches) {
      for (const record of batch.records()) {
        const expected = this.positions[partition]!;
        if (record.offset !== expected)
          this.violations.push(
            `${host.name} of ${topic}/${partition}: received offset ${record.offset}, expected ${expected}`,
          );
        this.positions[partition] = record.offset + 1;
        history.seen(toSeenRecord(record), host.name);
      }
    }
    this.#fetcher.drained(topic, partition, sizeBytes);
  }
}

/** Converts a record to the form that the history uses. */
export function toSeenRecord({ partition, offset, key, value }: RecordLike): Parameters<TopicHistory['seen']>[0] {
  return { partition, offset, key: key === null ? null : fromUtf8(key), value: valueOf(value) };
}

interface RecordLike {
  readonly partition: number;
  readonly offset: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
}

/** Decodes a value and removes its padding. */
export function valueOf(value: Uint8Array | null): string {
  const [name, sequence] = fromUtf8(value ?? new Uint8Array(0)).split(':');
  return `${name}:${sequence}`;
}
