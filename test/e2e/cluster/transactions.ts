import { setTimeout as sleep } from 'node:timers/promises';
import {
  type Consumer,
  type KafkaClient,
  KafkaError,
  type Producer,
  type TopicPartition,
} from '@trunkline/kafka-client';
import { fromUtf8 } from '@trunkline/kernel';
import { until } from '@trunkline/test-support';
import type { Nodes } from './nodes.js';
import { type RandomInt, seededRandom } from './random.js';
import { newClient } from './recorder.js';
import { type ReplicaContents, readReplica } from './replica-reader.js';
import { PROMPT_COMPACTION, createTopic, highWatermarkOf } from './topics.js';
import type { Output, OutputReading, Transaction, TransactionHistory } from './transaction-history.js';

const GROUP = 'copiers';
const INPUTS = 'inputs';
const SOURCES = [0, 1];
/** Every output has its own key, so compaction may remove only aborted records. */
const DESTINATIONS: readonly TopicPartition[] = [
  { topic: 'outputs', partition: 0 },
  { topic: 'outputs', partition: 1 },
  { topic: 'compacted-outputs', partition: 0 },
];
const INPUT_EVERY_MS = 200;
const POLL_MS = 200;
/** A transaction stays open for up to this long, so that most faults hit an open one. */
const OPEN_MS_MAX = 400;
const ABORT_EVERY = 4;
const REWIND_EVERY = 5;
const LEAVE_OPEN_EVERY = 17;
const TIMEOUTS = { deliveryTimeoutMs: 60_000, requestTimeoutMs: 5_000 };
const TRANSACTION_TIMEOUT_MS = 10_000;
const FINISH_TIMEOUT_MS = 90_000;

/**
 * Copies an input topic exactly once, with one transactional producer for each partition, and records every transaction.
 * Some transactions are aborted, some are left for the next producer to fence, and one is left to time out.
 */
export class RecordedTransactions {
  readonly #transactions: Transaction[] = [];
  readonly #liveOutputs = DESTINATIONS.map((): Output[] => []);
  readonly #client: KafkaClient;
  readonly #reader: Consumer;
  readonly #random: RandomInt;
  readonly #writers: Promise<void>[] = [];
  #reading: Promise<void> | undefined;
  /** The number of transactions whose outputs and offsets were all acknowledged. */
  #written = 0;
  #isWriting = true;
  #isClosed = false;
  #lastError = 'none';
  /** The messages of unexpected errors. */
  readonly errors: string[] = [];

  constructor(
    private readonly nodes: Nodes,
    seed: number,
  ) {
    this.#client = newClient(nodes.bootstrap, 'transactions');
    this.#reader = this.#client.consumer({ reset: 'earliest', isolationLevel: 'read_committed' });
    this.#random = seededRandom(seed);
  }

  async start(): Promise<void> {
    await Promise.all([
      createTopic(this.#client, INPUTS, SOURCES.length),
      createTopic(this.#client, 'outputs', 2),
      createTopic(this.#client, 'compacted-outputs', 1, PROMPT_COMPACTION),
    ]);
    await this.#reader.assign(DESTINATIONS.map((destination) => ({ ...destination, offset: 0 })));
    const report = (reason: unknown): void => void (this.#isClosed || this.errors.push(String(reason)));
    this.#reading = this.#read().catch(report);
    const writers = [this.#feed(), this.#leaveOpen(), ...SOURCES.map((source) => this.#copy(source))];
    this.#writers.push(...writers.map((writer) => writer.catch(report)));
  }

  /** Call it after the last fault. Requires one more commit from each producer, then stops them and reads everything. */
  async finish(): Promise<TransactionHistory> {
    const from = this.#transactions.length;
    const hasCommitted = (source: number): boolean =>
      this.#transactions.slice(from).some((one) => one.source === source && one.outcome === 'committed');
    await until('transactions commit again', () => SOURCES.every(hasCommitted), FINISH_TIMEOUT_MS).catch((reason) => {
      this.errors.push(`${String(reason)}; last error: ${this.#lastError}`);
    });
    this.#isWriting = false;
    await Promise.all(this.#writers);
    const readings = await Promise.all(DESTINATIONS.map((_, index) => this.#finalReadings(index)));
    const offsets = SOURCES.map((source) =>
      until('stable offsets', () => this.#committedOffset(source), FINISH_TIMEOUT_MS),
    );
    return {
      transactions: this.#transactions,
      readings: readings.flat(),
      committedOffsets: await Promise.all(offsets),
    };
  }

  async close(): Promise<void> {
    this.#isWriting = false;
    this.#isClosed = true;
    await this.#client.close({ timeoutMs: 1_000 });
    await Promise.all([...this.#writers, this.#reading]);
  }

  async #feed(): Promise<void> {
    const producer = this.#client.producer(TIMEOUTS);
    while (this.#isWriting) {
      // Inputs are identified by their offsets, so it does not matter whether a send succeeds.
      for (const partition of SOURCES) producer.enqueue({ topic: INPUTS, partition, value: 'input' }, () => {});
      await sleep(INPUT_EVERY_MS);
    }
  }

  /** Only the coordinator's timeout can end this transaction. */
  async #leaveOpen(): Promise<void> {
    const producer = this.#newProducer('left-open');
    try {
      await producer.initTransactions();
      await this.#write(producer, { source: 0, inputs: [0], outcome: 'aborted' });
    } catch (reason) {
      this.#tolerate(reason);
    }
  }

  async #copy(source: number): Promise<void> {
    const consumer = this.#client.consumer({ maxPollRecords: 20 });
    let previous: Producer | undefined;
    while (this.#isWriting) {
      const producer = this.#newProducer(`copier-${source}`);
      try {
        await producer.initTransactions();
        await previous?.close({ timeoutMs: 0 });
        await this.#copyWith(producer, consumer, source);
      } catch (reason) {
        this.#tolerate(reason);
        await sleep(POLL_MS);
      }
      await previous?.close({ timeoutMs: 0 });
      previous = producer;
    }
    await previous?.close(); // Aborts a transaction that it left open.
  }

  /** Runs transactions until the workload stops, or until it leaves one open as a crashed process would. */
  async #copyWith(producer: Producer, consumer: Consumer, source: number): Promise<void> {
    const rewind = async (): Promise<void> =>
      consumer.assign([{ topic: INPUTS, partition: source, offset: await this.#committedOffset(source) }]);
    await rewind();
    while (this.#isWriting) {
      const inputs = (await consumer.poll(POLL_MS)).map(({ offset }) => offset);
      if (inputs.length === 0) continue;
      const transaction: Transaction = { source, inputs, outcome: 'aborted' };
      await this.#write(producer, transaction);
      await producer.sendOffsetsToTransaction(
        [{ topic: INPUTS, partition: source, offset: inputs.at(-1)! + 1 }],
        GROUP,
      );
      await sleep(this.#random(OPEN_MS_MAX));
      const count = ++this.#written;
      if (count % LEAVE_OPEN_EVERY === 0) return;
      const aborts = count % ABORT_EVERY === 0;
      if (aborts) await producer.abortTransaction();
      else {
        transaction.outcome = 'unknown';
        await producer.commitTransaction();
        transaction.outcome = 'committed';
      }
      // A wrong offset shows as a duplicate or a gap, so it is also fetched after some commits.
      if (aborts || count % REWIND_EVERY === 0) await rewind();
    }
  }

  async #write(producer: Producer, transaction: Transaction): Promise<void> {
    const id = this.#transactions.push(transaction) - 1;
    producer.beginTransaction();
    const values = transaction.inputs.map((input) => `${id}/${input}`);
    await producer.sendAll(DESTINATIONS.flatMap((to) => values.map((value) => ({ ...to, key: value, value }))));
  }

  async #read(): Promise<void> {
    while (!this.#isClosed) {
      try {
        for (const { topic, partition, value } of await this.#reader.poll(POLL_MS)) {
          const index = DESTINATIONS.findIndex((one) => one.topic === topic && one.partition === partition);
          this.#liveOutputs[index]!.push(parseOutput(value && fromUtf8(value)));
        }
      } catch (reason) {
        if (!(reason instanceof KafkaError && reason.retriable)) throw reason;
      }
    }
  }

  /** Reads every replica of a destination once it is stable. The checker reports one that never becomes so. */
  async #finalReadings(index: number): Promise<OutputReading[]> {
    const destination = DESTINATIONS[index]!;
    const name = `${destination.topic}-${destination.partition}`;
    const readAll = (): Promise<ReplicaContents[]> =>
      Promise.all(this.nodes.ids.map((id) => readReplica(this.#client, id, destination)));
    const readStable = async (): Promise<ReplicaContents[] | undefined> => {
      await sleep(POLL_MS);
      const replicas = await readAll();
      const end = await highWatermarkOf(this.#client, destination);
      const hasReaderFinished = this.#reader.position(destination.topic, destination.partition) >= end;
      return hasReaderFinished && replicas.every((one) => one.lastStableOffset === end) ? replicas : undefined;
    };
    const replicas = await until(`${name} is stable`, readStable, FINISH_TIMEOUT_MS).catch((reason) => {
      this.errors.push(String(reason));
      return readAll();
    });
    const stored = replicas.map(({ records, ...marks }, at) => {
      const outputs = records.map(({ value }) => parseOutput(value));
      return { reader: `${name} on node ${this.nodes.ids[at]}`, outputs, marks };
    });
    return [...stored, { reader: `the consumer of ${name}`, outputs: this.#liveOutputs[index]! }];
  }

  async #committedOffset(source: number): Promise<number> {
    const input = { topic: INPUTS, partition: source };
    const admin = this.#client.admin();
    const listed = admin.groups.listOffsets([{ groupId: GROUP, partitions: [input] }], { requireStable: true });
    return (await listed.finally(() => admin.close())).value(GROUP).value(input)?.offset ?? 0;
  }

  #newProducer(transactionalId: string): Producer {
    const options = { transactionalId, connectionName: transactionalId, transactionTimeoutMs: TRANSACTION_TIMEOUT_MS };
    return this.#client.producer({ ...TIMEOUTS, ...options });
  }

  /** A fault can time out a request or a whole transaction, which fences its producer. */
  #tolerate(reason: unknown): void {
    if (!(reason instanceof KafkaError) || reason.is('MISUSE')) throw reason;
    this.#lastError = reason.message;
  }
}

function parseOutput(value: string | null): Output {
  const [transaction = NaN, input = NaN] = (value ?? 'none').split('/').map(Number);
  return { transaction, input };
}
