import { type Consumer, KafkaError } from '@trunkline/kafka-client';
import type { SimHost } from '../system/host.js';
import { type ScenarioContext, type TopicShape, indexesOf } from './environment.js';
import type { TransactionLedger } from './ledger.js';
import { type VisibleRecord, highWatermarkOf, toVisibleRecord } from './stored-log.js';

/** A process that reads a topic from offset 0 with `read_committed`, and checks each record against the ledger. */
export class CommittedReader {
  readonly host: SimHost;
  /** By partition. */
  readonly seen: readonly VisibleRecord[][];
  readonly #consumer: Consumer;

  constructor(
    private readonly context: ScenarioContext,
    private readonly topic: TopicShape,
    private readonly ledger: TransactionLedger,
  ) {
    const { random } = context.sim;
    this.host = context.host(`${topic.name}-reader`);
    this.seen = indexesOf(topic).map(() => []);
    this.#consumer = this.host.client().consumer({
      push: this.host.usesPush,
      isolationLevel: 'read_committed',
      reset: 'none',
      maxWaitMs: 100 + random.below(400),
      requestTimeoutMs: 1_500,
      // Small fetches start and end inside transactions.
      ...(random.chance(50) && { partitionMaxBytes: 200 + random.below(600) }),
    });
    void this.#run();
  }

  /** Describes the partitions that it has not read to the high watermark. */
  lag(): string[] {
    const { name } = this.topic;
    return indexesOf(this.topic).flatMap((partition) => {
      const position = this.#consumer.assignment.length === 0 ? -1 : this.#consumer.position(name, partition);
      const end = highWatermarkOf(this.context.machines, name, partition);
      return position < end ? [`${this.host.name} is at ${position} of ${end} in partition ${partition}`] : [];
    });
  }

  async #run(): Promise<void> {
    const { host, topic } = this;
    const { violations } = this.context.state;
    await this.#consumer.assign(indexesOf(topic).map((partition) => ({ topic: topic.name, partition, offset: 0 })));
    while (host.alive) {
      try {
        for (const fetched of await this.#consumer.poll(500)) {
          const record = toVisibleRecord(fetched);
          const seen = this.seen[fetched.partition]!;
          if (record.offset <= (seen.at(-1)?.offset ?? -1))
            violations.push(`${host.name} read offset ${record.offset} out of order`);
          this.ledger.checkVisible(host.name, record.value);
          seen.push(record);
        }
      } catch (reason) {
        if (host.alive && !(reason instanceof KafkaError && reason.retriable))
          violations.push(`${host.name} failed: ${String(reason)}`);
        await host.pause(100);
      }
    }
  }
}
