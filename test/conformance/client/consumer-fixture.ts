import {
  type Cluster,
  type FetchSink,
  type FetchedPartition,
  Fetcher,
  type FetcherOptions,
  type KafkaError,
} from '@trunkline/kafka-client';
import { DeleteRecords } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { ClientFixture, type BorrowedBroker } from './client-fixture.js';

/** A client for a running broker, with its own topics and fetchers, for the fetcher and consumer specs. */
export class ConsumerFixture extends ClientFixture {
  #sinks: RecordingSink[] = [];

  constructor(running: BorrowedBroker) {
    super(running, 'consumer');
  }

  /** Creates a fetcher with a sink that records what it delivers. */
  startFetcher(options: FetcherOptions = {}, cluster?: Cluster): RecordingSink {
    const sink = new RecordingSink(this, options, cluster);
    this.#sinks.push(sink);
    return sink;
  }

  /** Stops the fetchers of a test. */
  stopFetchers(): void {
    for (const { fetcher } of this.#sinks) fetcher.stop();
    this.#sinks = [];
  }

  /** Advances the log start offset, as retention would. */
  async deleteRecords(topic: string, partition: number, offset: number): Promise<void> {
    await this.client.cluster.request(await this.leaderOf(topic, partition), DeleteRecords, {
      topics: [{ name: topic, partitions: [{ partitionIndex: partition, offset }] }],
      timeoutMs: 10_000,
    });
  }

  override async close(): Promise<void> {
    this.stopFetchers();
    await super.close();
  }
}

/** A sink that records everything a fetcher delivers. */
export class RecordingSink implements FetchSink {
  readonly values: string[] = [];
  readonly offsets: number[] = [];
  readonly fetched: FetchedPartition[] = [];
  readonly failures: KafkaError[] = [];
  readonly moves: string[] = [];
  readonly fetcher: Fetcher;
  /** Whether delivered records are drained immediately. */
  autoDrain = true;

  constructor(fixture: ConsumerFixture, options: FetcherOptions = {}, cluster: Cluster = fixture.client.cluster) {
    this.fetcher = new Fetcher(cluster, options, this);
  }

  records(fetched: FetchedPartition): void {
    this.fetched.push(fetched);
    for (const batch of fetched.batches) {
      for (const { offset, value } of batch.records()) {
        this.offsets.push(offset);
        this.values.push(new TextDecoder().decode(value ?? new Uint8Array(0)));
      }
    }
    if (this.autoDrain) this.fetcher.drained(fetched.topic, fetched.partition, fetched.sizeBytes);
  }

  failed(_topic: string, _partition: number, error: KafkaError): void {
    this.failures.push(error);
  }

  moved(topic: string, partition: number, from: number, to: number, reason: string): void {
    this.moves.push(`${topic}/${partition} from ${from} to ${to}: ${reason}`);
  }

  async waitForValues(count: number): Promise<void> {
    await until(`${count} values have arrived (${this.values.length} so far)`, () => this.values.length >= count);
  }
}
