import type { KafkaClient, Producer } from '@trunkline/kafka-client';
import { until } from '@trunkline/test-support';
import { type CompactionHistory, type KeyedWrite, removedWrites } from './compaction-history.js';
import type { Nodes } from './nodes.js';
import { type RandomInt, seededRandom } from './random.js';
import { newClient } from './recorder.js';
import { readReplica } from './replica-reader.js';
import { PROMPT_COMPACTION, createTopic, highWatermarkOf } from './topics.js';

const PARTITION = { topic: 'latest-values', partition: 0 };
const WRITE_EVERY_MS = 100;
const WRITES_PER_BATCH = 4;
/** Keys come from a moving window, so the last write of most keys must survive many cleanings and faults. */
const KEY_WINDOW = 40;
const WRITES_PER_KEY = 5;
const TOMBSTONE_RETENTION_MS = 4_000;
const FINISH_TIMEOUT_MS = 90_000;

/** Overwrites and deletes the keys of a compacted partition, and records every write. */
export class RecordedCompaction {
  readonly #writes: KeyedWrite[] = [];
  readonly #client: KafkaClient;
  readonly #producer: Producer;
  readonly #random: RandomInt;
  #timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly nodes: Nodes,
    seed: number,
  ) {
    this.#client = newClient(nodes.bootstrap, 'compaction');
    this.#producer = this.#client.producer({ deliveryTimeoutMs: 60_000, requestTimeoutMs: 5_000 });
    this.#random = seededRandom(seed);
  }

  async start(): Promise<void> {
    // Apache Kafka also expires a tombstone that an offline replica has not copied, so it must keep them for the run.
    const retention = this.nodes.name === 'Trunkline' ? { 'delete.retention.ms': String(TOMBSTONE_RETENTION_MS) } : {};
    await createTopic(this.#client, PARTITION.topic, 1, { ...PROMPT_COMPACTION, ...retention });
    this.#timer = setInterval(() => this.#writeBatch(), WRITE_EVERY_MS);
  }

  /** Call it after the last fault. Stops writing, and reads the replicas once all have caught up and been cleaned. */
  async finish(): Promise<CompactionHistory> {
    clearInterval(this.#timer);
    await this.#producer.flush();
    return until('every replica of the compacted topic is complete and cleaned', () => this.#read(), FINISH_TIMEOUT_MS);
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    await this.#client.close({ timeoutMs: 1_000 });
  }

  #writeBatch(): void {
    for (let count = 0; count < WRITES_PER_BATCH; count++) {
      const index = this.#writes.length;
      const key = `key-${Math.floor(index / WRITES_PER_KEY) + this.#random(KEY_WINDOW)}`;
      const write: KeyedWrite = { key, value: this.#random(5) === 0 ? null : `value-${index}`, offset: undefined };
      this.#writes.push(write);
      this.#producer.enqueue({ ...PARTITION, key, value: write.value }, (error, _partition, offset) => {
        if (error === undefined && offset >= 0) write.offset = offset;
      });
    }
  }

  async #read(): Promise<CompactionHistory> {
    const end = await highWatermarkOf(this.#client, PARTITION);
    const startedMs = performance.now();
    const reads = this.nodes.ids.map(async (id) => {
      const { records, highWatermark } = await readReplica(this.#client, id, PARTITION);
      if (highWatermark < end) throw new Error(`node ${id} is at offset ${highWatermark} of ${end}`);
      return { name: `node ${id}`, records };
    });
    const history = { writes: this.#writes, replicas: await Promise.all(reads) };
    // A slower read may see a value and then miss its tombstone.
    if (performance.now() - startedMs > TOMBSTONE_RETENTION_MS) throw new Error('the read outlasted the tombstones');
    if (removedWrites(history) === 0) throw new Error('no record was removed from every replica');
    return history;
  }
}
