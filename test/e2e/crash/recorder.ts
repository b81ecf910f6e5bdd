import { utf8 } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { FindCoordinator, InitProducerId, OffsetCommit, Produce, errorName } from '@trunkline/kafka-protocol';
import { buildBatch } from '@trunkline/kafka-records';
import { RawClient } from '@trunkline/test-support';
import type { Acknowledged } from './history.js';

/** The number of unacknowledged batches per producer, as in Kafka's own clients. */
const MAX_IN_FLIGHT = 5;

interface Batch {
  readonly firstSequence: number;
  readonly count: number;
  readonly bytes: Uint8Array;
}

/**
 * An idempotent producer that writes 0, 1, 2, … to one partition and records the acknowledgements. When the broker
 * dies, it reconnects and resends the unacknowledged batches with the same sequence numbers.
 */
export class Recorder {
  readonly acknowledged: Acknowledged[] = [];
  /** The highest offset whose commit was acknowledged, or -1. */
  committed = -1;
  #committing = -1;
  #producerId: bigint | undefined;
  #next = 0;
  #unacknowledged: Batch[] = [];
  #stopping = false;
  #client: RawClient | undefined;

  constructor(
    readonly port: number,
    readonly topic: string,
    readonly partition: number,
    readonly group: string,
    readonly recordsPerBatch: () => number,
  ) {}

  /** The highest offset that a commit was sent for. */
  get committing(): number {
    return this.#committing;
  }

  /** Runs until `stop()`, reconnecting as often as necessary. */
  async run(): Promise<void> {
    while (!this.#stopping) {
      try {
        this.#client = await RawClient.connect(this.port);
        await this.#produce(this.#client);
      } catch (reason) {
        if (reason instanceof UnexpectedResponse) throw reason;
        await new Promise((resolve) => setImmediate(resolve)); // The broker is down; retry until it is back.
      } finally {
        this.#client?.close();
      }
    }
  }

  stop(): void {
    this.#stopping = true;
  }

  /** Stops without waiting for pending batches, for cleanup after a failed test. */
  abandon(): void {
    this.#stopping = true;
    this.#unacknowledged = [];
    this.#client?.close();
  }

  async #produce(client: RawClient): Promise<void> {
    this.#producerId ??= await this.#initialise(client);
    while (client.open) {
      if (this.#stopping && this.#unacknowledged.length === 0) return;
      while (!this.#stopping && this.#unacknowledged.length < MAX_IN_FLIGHT) this.#unacknowledged.push(this.#batch());
      const sent = [...this.#unacknowledged];
      const responses = sent.map((batch) => this.#send(client, batch));
      const settled = await Promise.allSettled(responses);
      const failed = settled.find((outcome) => outcome.status === 'rejected');
      if (failed !== undefined) throw failed.reason;
      await this.#commit(client);
    }
  }

  async #initialise(client: RawClient): Promise<bigint> {
    // FindCoordinator creates the offsets topic, as it does on Apache Kafka.
    await client.send(FindCoordinator, 3, { key: this.group, keyType: 0 });
    const response = await client.send(InitProducerId, 4, { transactionalId: null, transactionTimeoutMs: 60_000 });
    check('InitProducerId', response.errorCode);
    return response.producerId;
  }

  #batch(): Batch {
    const count = this.recordsPerBatch();
    const firstSequence = this.#next;
    this.#next += count;
    const records = Array.from({ length: count }, (_, index) => ({ value: utf8(String(firstSequence + index)) }));
    const producer = { producerId: this.#producerId!, producerEpoch: 0, baseSequence: firstSequence };
    return { firstSequence, count, bytes: buildBatch(records, { crc32c, ...producer }) };
  }

  async #send(client: RawClient, batch: Batch): Promise<void> {
    const partitionData = [{ index: this.partition, records: batch.bytes.slice() }];
    const response = await client.send(Produce, 9, {
      transactionalId: null,
      acks: -1,
      timeoutMs: 10_000,
      topicData: [{ name: this.topic, partitionData }],
    });
    const { errorCode, baseOffset } = response.responses[0]!.partitionResponses[0]!;
    check(`Produce of ${batch.firstSequence}`, errorCode);
    for (let index = 0; index < batch.count; index++) {
      this.acknowledged.push({ sequence: batch.firstSequence + index, offset: Number(baseOffset) + index });
    }
    this.#unacknowledged = this.#unacknowledged.filter((other) => other !== batch);
  }

  async #commit(client: RawClient): Promise<void> {
    const offset = this.acknowledged.at(-1)!.offset + 1;
    this.#committing = offset;
    const partitions = [{ partitionIndex: this.partition, committedOffset: BigInt(offset), committedMetadata: '' }];
    const response = await client.send(OffsetCommit, 8, {
      groupId: this.group,
      generationIdOrMemberEpoch: -1,
      memberId: '',
      topics: [{ name: this.topic, partitions }],
    });
    const { errorCode } = response.topics[0]!.partitions[0]!;
    const name = errorName(errorCode);
    // The coordinator is still loading. The next round commits again.
    if (name === 'COORDINATOR_LOAD_IN_PROGRESS' || name === 'COORDINATOR_NOT_AVAILABLE') return;
    check('OffsetCommit', errorCode);
    this.committed = offset;
  }
}

/** An error response that a crash cannot explain. */
export class UnexpectedResponse extends Error {}

function check(operation: string, code: number): void {
  const name = errorName(code);
  if (name !== 'NONE') throw new UnexpectedResponse(`${operation} failed with ${name}`);
}
