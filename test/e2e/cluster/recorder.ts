import { setTimeout as sleep } from 'node:timers/promises';
import {
  type Consumer,
  type FetchedRecord,
  KafkaClient,
  KafkaError,
  type Producer,
  offsetsFor,
} from '@trunkline/kafka-client';
import { fromUtf8, silentLogger } from '@trunkline/kernel';
import { NodeNetwork, compression, crc32c, nodeClock, nodeRandom, nodeScramHashes } from '@trunkline/platform';
import type { History, Reading } from './history.js';

const SEND_EVERY_MS = 10;
const MAX_PENDING_SENDS = 500;
const LARGE_EVERY = 199;
const LARGE_BYTES = 40_000;
const POLL_MS = 200;
/** The time allowed for the final read of all partitions. */
const FINAL_READ_TIMEOUT_MS = 120_000;

export function newClient(bootstrap: string, clientId: string): KafkaClient {
  const ports = { network: new NodeNetwork(), clock: nodeClock, random: nodeRandom, crc32c, compression };
  return new KafkaClient({ bootstrap, clientId }, { ...ports, hashes: nodeScramHashes, logger: silentLogger });
}

export interface Target {
  readonly bootstrap: string;
  readonly topic: string;
  readonly partitions: number;
}

/** Runs producers and consumers that record their operations in a history until they are stopped. */
export class Recorder {
  readonly #stop = new AbortController();
  readonly #loops: Promise<void>[] = [];
  /** The messages of unexpected errors. */
  readonly errors: string[] = [];
  acknowledged = 0;
  #processes = 0;

  constructor(
    readonly target: Target,
    readonly history: History,
  ) {}

  /** Starts a producer that writes to the partitions round-robin. `acks` 1 is for runs that must lose records. */
  write(acks: -1 | 1 = -1): void {
    this.#loops.push(this.#produceLoop(this.#processes++, acks));
  }

  /** Starts a consumer with a manual assignment of all partitions. */
  readAssigned(name: string): void {
    this.#loops.push(this.#assignedLoop(name));
  }

  /** Starts a group member. Its position may jump at each rebalance. */
  readInGroup(name: string, groupId: string): void {
    this.#loops.push(this.#groupLoop(name, groupId));
  }

  /** Stops all loops, and resolves when every send has settled and every consumer is closed. */
  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#loops);
  }

  async #produceLoop(process: number, acks: -1 | 1): Promise<void> {
    const client = newClient(this.target.bootstrap, `recorder-${process}`);
    const producer = client.producer({ acks, deliveryTimeoutMs: 60_000, requestTimeoutMs: 5_000 });
    let unsettled = 0;
    let partition = 0;
    while (!this.#stop.signal.aborted) {
      if (unsettled < MAX_PENDING_SENDS) {
        unsettled += 1;
        this.#send(producer, process, partition++ % this.target.partitions, () => (unsettled -= 1));
      }
      await sleep(SEND_EVERY_MS / this.target.partitions);
    }
    await client.close();
    if (unsettled > 0) this.errors.push(`process ${process}: ${unsettled} sends were never settled`);
  }

  #send(producer: Producer, process: number, partition: number, settled: () => void): void {
    const send = this.history.send(process, partition);
    producer.enqueue(
      { topic: this.target.topic, partition, value: encodeValue(send.value) },
      (error, _partition, offset) => {
        settled();
        if (error !== undefined) return; // The record may or may not be in the log.
        this.acknowledged += 1;
        send.outcome = 'acknowledged';
        send.offset = offset;
      },
    );
  }

  async #assignedLoop(name: string): Promise<void> {
    const client = newClient(this.target.bootstrap, name);
    const readings = new Map<number, Reading>();
    const consumer = client.consumer({ reset: 'earliest' });
    await consumer.assign(partitionsOf(this.target));
    await this.#poll(consumer, ({ partition, offset, value }) => {
      let reading = readings.get(partition);
      if (reading === undefined) readings.set(partition, (reading = this.history.reading(name, partition, 'assign')));
      reading.seen.push({ offset, value: decodeValue(value) });
    });
    await client.close();
  }

  async #groupLoop(name: string, groupId: string): Promise<void> {
    const client = newClient(this.target.bootstrap, name);
    const consumer = client.consumer({ reset: 'earliest', autoCommitIntervalMs: 500 });
    const readings = new Map<number, Reading>();
    await consumer.subscribe({ groupId, topics: [this.target.topic], sessionTimeoutMs: 10_000 });
    await this.#poll(consumer, ({ partition, offset, value }) => {
      let reading = readings.get(partition);
      if (reading === undefined)
        readings.set(partition, (reading = this.history.reading(name, partition, 'subscribe')));
      reading.seen.push({ offset, value: decodeValue(value) });
    });
    await client.close();
  }

  async #poll(consumer: Consumer, take: (record: FetchedRecord) => void): Promise<void> {
    while (!this.#stop.signal.aborted) {
      try {
        for (const record of await consumer.poll(POLL_MS)) take(record);
      } catch (reason) {
        if (!(reason instanceof KafkaError)) throw reason;
        this.errors.push(`${consumer.assignment.length} partitions: ${reason.message}`);
        if (!reason.retriable) return;
      }
    }
  }
}

/** Reads every partition from start to end. A record that this does not see is not in the log. */
export async function readAll(target: Target, history: History, name: string): Promise<void> {
  const client = newClient(target.bootstrap, name);
  const ends = await endsOf(client, target);
  const consumer = client.consumer({ reset: 'earliest' });
  await consumer.assign(partitionsOf(target).map((partition) => ({ ...partition, offset: 'earliest' as const })));
  const readings = ends.map((_, partition) => history.reading(name, partition, 'assign'));
  const reached = ends.map((end) => end === 0);
  const limitMs = performance.now() + FINAL_READ_TIMEOUT_MS;
  while (!reached.every(Boolean)) {
    if (performance.now() > limitMs)
      throw new Error(`${name} did not reach the end offsets ${ends.join(', ')} in time`);
    for (const { partition, offset, value } of await consumer.poll(POLL_MS)) {
      readings[partition]!.seen.push({ offset, value: decodeValue(value) });
      if (offset + 1 >= ends[partition]!) reached[partition] = true;
    }
  }
  await client.close();
}

async function endsOf(client: KafkaClient, target: Target): Promise<number[]> {
  const found = await offsetsFor(client.cluster, partitionsOf(target), 'latest', { timeoutMs: FINAL_READ_TIMEOUT_MS });
  return found.map(({ offset, error }) => {
    if (error !== undefined) throw error;
    return offset;
  });
}

const partitionsOf = ({ topic, partitions }: Target): { topic: string; partition: number }[] =>
  Array.from({ length: partitions }, (_, partition) => ({ topic, partition }));

/**
 * Some values are padded with spaces, because followers store large batches differently and get them in several reads.
 */
const encodeValue = (value: number): string => String(value).padEnd(value % LARGE_EVERY === 0 ? LARGE_BYTES : 0);

const decodeValue = (value: Uint8Array | null): number => Number(fromUtf8(value ?? new Uint8Array()));
