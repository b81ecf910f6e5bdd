import { setTimeout as sleep } from 'node:timers/promises';
import { crc32c } from '@trunkline/platform';
import { CreateTopics, Produce } from '@trunkline/kafka-protocol';
import { buildBatch } from '@trunkline/kafka-records';
import type { Operation, Operations } from './operations.js';
import { until } from './support.js';
import { type Address, Wire, requestFrom } from './wire.js';

const TOPIC = 'probe.writes';
/** Each node leads one partition. */
const ASSIGNMENTS = [[1, 2, 3], [2, 3, 1], [3, 1, 2]]; // prettier-ignore
const EVERY_MS = 100;
const PRODUCE_TIMEOUT_MS = 1_000;
const TOPIC_ALREADY_EXISTS = 36;

/** Writes each partition on every broker, without metadata or backoff, and so sees only the cluster's own stalls. */
export class PartitionProbe {
  readonly #loops: Promise<void>[] = [];
  #isStopped = false;

  constructor(
    private readonly brokers: readonly Address[],
    private readonly operations: Operations,
  ) {}

  async start(): Promise<void> {
    const assignments = ASSIGNMENTS.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }));
    const topics = [{ name: TOPIC, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
    await until(`${TOPIC} is created`, async () => {
      const response = await requestFrom(this.brokers[0]!, CreateTopics, 5, { topics, timeoutMs: 2_000 });
      return [0, TOPIC_ALREADY_EXISTS].includes(response.topics[0]!.errorCode);
    }, 60_000); // prettier-ignore
    for (const partition of ASSIGNMENTS.keys()) this.#probe(partition);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }

  /** An operation lasts from one acknowledgement to the next. */
  #probe(partition: number): void {
    const { operations } = this;
    const route = `${TOPIC}/${partition}`;
    operations.partitions.set(route, { topic: TOPIC, partition });
    let current: Operation = operations.start('write', route);
    const onAcknowledged = (): void => {
      operations.finish(current);
      current = operations.start('write', route);
    };
    this.#loops.push(...this.brokers.map((broker) => this.#write(new Wire(broker), partition, onAcknowledged)));
  }

  async #write(wire: Wire, index: number, onAcknowledged: () => void): Promise<void> {
    const records = buildBatch([{ value: new Uint8Array(1), timestampMs: Date.now() }], { crc32c });
    const topicData = [{ name: TOPIC, partitionData: [{ index, records }] }];
    while (!this.#isStopped) {
      const body = { acks: -1, timeoutMs: PRODUCE_TIMEOUT_MS, topicData };
      const response = await wire.request(Produce, 9, body, PRODUCE_TIMEOUT_MS * 1.5).catch(() => undefined);
      if (response?.responses[0]?.partitionResponses[0]?.errorCode === 0) onAcknowledged();
      await sleep(EVERY_MS);
    }
    wire.close();
  }
}
