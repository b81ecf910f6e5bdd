import {
  type Decoded,
  DescribeProducers,
  DescribeTransactions,
  InitProducerId,
  ListTransactions,
  WriteTxnMarkers,
} from '@trunkline/kafka-protocol';
import type { TopicPartition } from '../topic-partition.js';
import type { CallOptions } from './admin-options.js';
import { type AdminScope, AdminCall } from './core/admin-call.js';
import { BROKER, PARTITION, TRANSACTIONAL_ID, byTopic, toTopicPartition } from './core/keys.js';
import { noValue, unlessNegative, toOptionalInteger } from './core/numbers.js';
import type { Outcomes } from './core/outcome.js';
import { execute } from './core/execute.js';
import { liveBrokers, toCoordinators, toLeaders, toNodes } from './core/routes.js';
import { KafkaError } from '../error.js';

const STATES = [
  'Empty',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
  'Dead',
  'PrepareEpochFence',
] as const;

/** A transaction's state, as brokers report it. */
export type TransactionState = (typeof STATES)[number] | 'Unknown';

export interface TransactionListing {
  readonly transactionalId: string;
  /** A bigint, because brokers may assign any int64. */
  readonly producerId: bigint;
  readonly state: TransactionState;
}

export interface ListTransactionsOptions extends CallOptions {
  readonly states?: readonly TransactionState[];
  readonly producerIds?: readonly bigint[];
  /** Lists only transactions that have been open for longer than this. Requires Kafka 3.8. */
  readonly openForMs?: number;
  /** Lists only IDs that match this RE2 regular expression. Requires Kafka 4.1. */
  readonly idPattern?: string;
}

export interface TransactionDescription {
  readonly transactionalId: string;
  readonly state: TransactionState;
  readonly timeoutMs: number;
  /** Epoch milliseconds. Undefined if no transaction is open. */
  readonly startedMs: number | undefined;
  readonly producerId: bigint;
  readonly producerEpoch: number;
  readonly partitions: readonly TopicPartition[];
}

/** A producer for which a partition has state. */
export interface ActiveProducer {
  readonly producerId: bigint;
  readonly producerEpoch: number;
  /** Undefined if the producer has written only markers. */
  readonly lastSequence: number | undefined;
  /** Epoch milliseconds. */
  readonly lastTimestampMs: number | undefined;
  readonly coordinatorEpoch: number | undefined;
  /** The first offset of its open transaction, if it has one. */
  readonly openSince: number | undefined;
}

export interface DescribeProducersOptions extends CallOptions {
  /** Queries this broker's replicas instead of the leaders. */
  readonly nodeId?: number;
}

/** A hanging transaction on one partition, as shown by `describeProducers`. */
export interface HangingTransaction extends TopicPartition {
  readonly producerId: bigint;
  readonly producerEpoch: number;
  /** The value from `describeProducers`. Undefined is sent as 0. */
  readonly coordinatorEpoch: number | undefined;
}

export interface FencedProducer {
  readonly producerId: bigint;
  readonly producerEpoch: number;
}

/** Inspects transactions and producers, and aborts hanging transactions. */
export class AdminTransactions {
  readonly #scope: AdminScope;

  constructor(scope: AdminScope) {
    this.#scope = scope;
  }

  /** Lists all transactions, sorted by ID. Rejects if any broker fails, because a partial list would look complete. */
  async list(options: ListTransactionsOptions = {}): Promise<readonly TransactionListing[]> {
    const byBroker = await this.listByBroker(options);
    const byId = new Map(byBroker.values().flatMap((all) => all.map((one) => [one.transactionalId, one] as const)));
    return [...byId.values()].toSorted((left, right) => (left.transactionalId < right.transactionalId ? -1 : 1));
  }

  /** Lists the transactions that each broker coordinates. A broker that fails has its error as its outcome. */
  async listByBroker(options: ListTransactionsOptions = {}): Promise<Outcomes<number, readonly TransactionListing[]>> {
    const call = new AdminCall(this.#scope, options);
    const { states = [], producerIds = [], openForMs, idPattern } = options;
    const versionMin = idPattern !== undefined ? WITH_PATTERN : openForMs !== undefined ? WITH_DURATION : 0;
    return execute<number, readonly TransactionListing[]>(call, {
      kind: BROKER,
      keys: await liveBrokers(call),
      route: toNodes((nodeId) => nodeId),
      request: async ({ target, keys }, tracker) => {
        const { body } = await call.request(
          target,
          ListTransactions,
          (version) => ({
            stateFilters: states,
            producerIdFilters: producerIds,
            ...(version >= WITH_DURATION && { durationFilter: openForMs ?? -1 }),
            ...(version >= WITH_PATTERN && { transactionalIdPattern: idPattern ?? null }),
          }),
          { versionMin },
        );
        tracker.complete(keys[0]!, body.errorCode, null, () =>
          body.transactionStates.map(({ transactionalId, producerId, transactionState }) => ({
            transactionalId,
            producerId,
            state: stateOf(transactionState),
          })),
        );
      },
    });
  }

  /** Describes transactions through their coordinators. An unused ID fails with TRANSACTIONAL_ID_NOT_FOUND. */
  async describe(
    transactionalIds: readonly string[],
    options: CallOptions = {},
  ): Promise<Outcomes<string, TransactionDescription>> {
    const call = new AdminCall(this.#scope, options);
    return execute<string, TransactionDescription>(call, {
      kind: TRANSACTIONAL_ID,
      keys: transactionalIds,
      route: toCoordinators(call, 'transaction', (id) => id),
      request: async ({ target, keys }, tracker) => {
        const { body } = await call.request(target, DescribeTransactions, { transactionalIds: keys });
        for (const reported of body.transactionStates) {
          tracker.complete(reported.transactionalId, reported.errorCode, null, () => transaction(reported));
        }
      },
    });
  }

  /** Describes each partition's active producers, including the first offset of any open transaction. */
  async describeProducers(
    partitions: readonly TopicPartition[],
    options: DescribeProducersOptions = {},
  ): Promise<Outcomes<TopicPartition, readonly ActiveProducer[]>> {
    const call = new AdminCall(this.#scope, options);
    const { nodeId } = options;
    return execute<TopicPartition, readonly ActiveProducer[]>(call, {
      kind: PARTITION,
      waitsForTopics: true,
      keys: partitions.map(toTopicPartition),
      route: nodeId === undefined ? toLeaders(call) : toNodes(() => nodeId),
      request: async ({ target, keys }, tracker) => {
        const topics = byTopic(keys).map(({ topic, partitions: of }) => ({
          name: topic,
          partitionIndexes: of.map(({ partition }) => partition),
        }));
        const { body } = await call.request(target, DescribeProducers, { topics });
        for (const { name, partitions: reported } of body.topics) {
          for (const { partitionIndex, errorCode, errorMessage, activeProducers } of reported) {
            const key = { topic: name, partition: partitionIndex };
            tracker.complete(key, errorCode, errorMessage, () => activeProducers.map(producer));
          }
        }
      },
    });
  }

  /**
   * Writes an abort marker directly to one partition, for a transaction that its coordinator no longer knows. Fails
   * with INVALID_PRODUCER_EPOCH if the producer has moved on to a later epoch.
   */
  async abort(hanging: HangingTransaction, options: CallOptions = {}): Promise<void> {
    const call = new AdminCall(this.#scope, options);
    const outcomes = await execute<TopicPartition, void>(call, {
      kind: PARTITION,
      waitsForTopics: true,
      keys: [toTopicPartition(hanging)],
      route: toLeaders(call),
      request: async ({ target, keys }, tracker) => {
        const { producerId, producerEpoch, coordinatorEpoch = 0 } = hanging;
        const topics = keys.map(({ topic, partition }) => ({ name: topic, partitionIndexes: [partition] }));
        const marker = { producerId, producerEpoch, coordinatorEpoch, transactionResult: false, topics };
        const { body } = await call.request(target, WriteTxnMarkers, { markers: [marker] });
        for (const reported of body.markers.flatMap((one) => one.topics)) {
          for (const { partitionIndex, errorCode } of reported.partitions) {
            tracker.complete({ topic: reported.name, partition: partitionIndex }, errorCode, null, noValue);
          }
        }
      },
    });
    outcomes.check();
  }

  /** Fences the current producers of these IDs by bumping their epochs, which aborts their open transactions. */
  async fenceProducers(
    transactionalIds: readonly string[],
    options: CallOptions = {},
  ): Promise<Outcomes<string, FencedProducer>> {
    const call = new AdminCall(this.#scope, options);
    return execute<string, FencedProducer>(call, {
      kind: TRANSACTIONAL_ID,
      keys: transactionalIds,
      retriedCodes: ['CONCURRENT_TRANSACTIONS'],
      route: toCoordinators(call, 'transaction', (id) => id),
      request: async ({ target, keys }, tracker) => {
        // InitProducerId takes one ID, so the requests run concurrently and fail independently.
        await Promise.all(
          keys.map(async (transactionalId) => {
            try {
              const request = { transactionalId, transactionTimeoutMs: FENCING_TIMEOUT_MS };
              const { body } = await call.request(target, InitProducerId, request);
              tracker.complete(transactionalId, body.errorCode, null, () => ({
                producerId: body.producerId,
                producerEpoch: body.producerEpoch,
              }));
            } catch (reason) {
              const error = KafkaError.from(reason, 'PROTOCOL_VIOLATION');
              if (error.is('CLOSED', 'ABORTED', 'MISUSE')) throw error;
              tracker.fail([transactionalId], error);
            }
          }),
        );
      },
    });
  }
}

const WITH_DURATION = 1;
const WITH_PATTERN = 2;
/** A placeholder: the next producer with this ID sets its own transaction timeout. */
const FENCING_TIMEOUT_MS = 60_000;

type Described = Decoded<typeof DescribeTransactions.response>['transactionStates'][number];
type Producers = Decoded<typeof DescribeProducers.response>['topics'][number]['partitions'][number]['activeProducers'];

function stateOf(text: string): TransactionState {
  return STATES.find((state) => state === text) ?? 'Unknown';
}

function transaction(reported: Described): TransactionDescription {
  return {
    transactionalId: reported.transactionalId,
    state: stateOf(reported.transactionState),
    timeoutMs: reported.transactionTimeoutMs,
    startedMs: toOptionalInteger(reported.transactionStartTimeMs, 'the transaction start time'),
    producerId: reported.producerId,
    producerEpoch: reported.producerEpoch,
    partitions: reported.topics.flatMap(({ topic, partitions }) =>
      partitions.map((partition) => ({ topic, partition })),
    ),
  };
}

function producer(reported: Producers[number]): ActiveProducer {
  return {
    producerId: reported.producerId,
    producerEpoch: reported.producerEpoch,
    lastSequence: unlessNegative(reported.lastSequence),
    lastTimestampMs: toOptionalInteger(reported.lastTimestamp, 'a timestamp'),
    coordinatorEpoch: unlessNegative(reported.coordinatorEpoch),
    openSince: toOptionalInteger(reported.currentTxnStartOffset, 'the transaction start offset'),
  };
}
