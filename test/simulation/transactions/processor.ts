import {
  type Consumer,
  type FetchedRecord,
  KafkaError,
  type TopicPartition,
  cooperativeStickyAssignor,
} from '@trunkline/kafka-client';
import type { SimHost } from '../system/host.js';
import { type RunState, type TopicShape, indexesOf } from './environment.js';
import type { Transaction, TransactionLedger } from './ledger.js';
import { Transactor } from './transactor.js';

export const INPUT: TopicShape = { name: 'input', partitions: 2 };
export const OUTPUT: TopicShape = { name: 'output', partitions: 2 };
export const PROCESSORS_GROUP = 'processors';
const ZOMBIE_PERCENT = 4;

/**
 * A consume-transform-produce process. It writes each input's position to every output partition, and commits the input's
 * offset in the same transaction. It gives up partitions without waiting for that transaction, so only the brokers' fencing
 * keeps two owners apart (KIP-447).
 */
export class Processor {
  readonly #consumer: Consumer;
  readonly #transactor: Transactor;
  /** By owned partition, a token that changes with every assignment. */
  readonly #ownerships = new Map<number, object>();
  #hasLeft = false;

  constructor(
    readonly host: SimHost,
    transactionalId: string,
    private readonly protocol: 'classic' | 'consumer',
    private readonly ledger: TransactionLedger,
    private readonly state: RunState,
  ) {
    const client = host.client();
    this.#transactor = new Transactor(host, client, transactionalId, ledger, state);
    this.#consumer = client.consumer({
      push: host.usesPush,
      isolationLevel: 'read_committed',
      reset: 'earliest',
      autoCommitIntervalMs: 0,
      maxWaitMs: 400,
      requestTimeoutMs: 1_500,
      maxPollRecords: 2 + host.sim.random.below(8),
    });
    void this.#run().catch((reason: unknown) => {
      if (!host.alive) return;
      if (!(reason instanceof KafkaError && reason.retriable))
        state.violations.push(`${host.name} failed: ${String(reason)}`);
      host.crash(true);
    });
  }

  async #run(): Promise<void> {
    await this.#transactor.init();
    await this.#subscribe();
    while (this.host.alive && !this.#hasLeft) {
      const records = await this.#consumer.poll(500);
      if (records.length > 0) await this.#process(records);
    }
    this.host.crash(true);
  }

  async #subscribe(): Promise<void> {
    const { protocol, host } = this;
    const classic = { sessionTimeoutMs: 3_000, heartbeatMs: 300, assignors: [cooperativeStickyAssignor] };
    const release = (partitions: readonly TopicPartition[]): void => {
      for (const { partition } of partitions) this.#ownerships.delete(partition);
    };
    const onAssigned = (partitions: readonly TopicPartition[]): void => {
      for (const { partition } of partitions) {
        this.#ownerships.set(partition, {});
        host.sim.recordFault(`assignment with the ${protocol} protocol`, `${host.name} gets ${partition}`);
      }
    };
    await this.#consumer.subscribe(
      {
        groupId: PROCESSORS_GROUP,
        topics: [INPUT.name],
        protocol,
        rebalanceTimeoutMs: 4_000,
        revokeTimeoutMs: 2_000,
        retryBackoffMaxMs: 300,
        commitTimeoutMs: 5_000,
        ...(protocol === 'classic' && classic),
      },
      { onAssigned, onRevoked: async (partitions) => release(partitions), onLost: release },
    );
  }

  async #process(records: readonly FetchedRecord[]): Promise<void> {
    const polled = new Map(this.#ownerships);
    const isOwned = ({ partition }: FetchedRecord): boolean =>
      polled.has(partition) && polled.get(partition) === this.#ownerships.get(partition);
    const isCommitted = await this.#transactor.run(async (transaction) => {
      await this.#sendOutputs(transaction, records);
      if (!records.every(isOwned)) return false;
      const member = this.#consumer.groupMetadata!;
      await this.#sometimesLeave();
      const ends = new Map(records.map(({ partition, offset }) => [partition, offset + 1]));
      const offsets = [...ends].map(([partition, offset]) => ({ topic: INPUT.name, partition, offset }));
      await this.#transactor.producer.sendOffsetsToTransaction(offsets, member);
      await this.#sometimesLeave();
      return true;
    });
    if (isCommitted || this.#hasLeft) return;
    const starts = new Map(
      records
        .filter(isOwned)
        .toReversed()
        .map(({ partition, offset }) => [partition, offset]),
    );
    for (const [partition, offset] of starts) this.#consumer.seek(INPUT.name, partition, offset);
  }

  /** Makes a zombie, which continues its transaction after its partitions have moved to another member. */
  async #sometimesLeave(): Promise<void> {
    const { host, state } = this;
    const { random } = host.sim;
    if (state.isRecovering || this.#hasLeft || !random.chance(ZOMBIE_PERCENT)) return;
    this.#hasLeft = true;
    host.sim.recordFault('member that leaves during a transaction', host.name);
    await this.#consumer.close(1_000);
    await host.pause(random.below(1_500));
  }

  async #sendOutputs(transaction: Transaction, records: readonly FetchedRecord[]): Promise<void> {
    const outputs = records.flatMap((input) =>
      indexesOf(OUTPUT).map((partition) => {
        const value = this.ledger.valueOf(transaction, `${input.partition}/${input.offset}`);
        return { topic: OUTPUT.name, partition, value };
      }),
    );
    const cut = this.host.sim.random.below(outputs.length);
    for (const part of [outputs.slice(0, cut), outputs.slice(cut)]) {
      if (part.length > 0) await this.#transactor.producer.sendAll(part);
    }
  }
}
