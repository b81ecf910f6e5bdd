import { ApiError } from '@trunkline/kernel';
import { brokerConfigText, INTERNAL_TOPICS, type MetadataManager } from '@trunkline/broker-metadata';
import type { ProduceRequest } from '@trunkline/kafka-protocol';
import { isTransactionalAt, type RecordBatch } from '@trunkline/kafka-records';
import type { BrokerConfig } from '../../config/broker-config.js';
import type { Partition } from '../../replica/partition.js';
import type { VerificationGuard } from '../../replica/transactions/transaction-gate.js';
import type { TransactionVerifier } from '../../replica/transactions/transaction-verifier.js';
import { tryParseBatch } from '../../replica/try-parse-batch.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  readonly transactionVerifier: TransactionVerifier;
}

/** From this version on, clients know TRANSACTION_ABORTABLE. */
const ABORTABLE_SINCE = 11;
/** From this version on, a produce adds its partitions to the transaction (transaction version 2). */
const ADDS_PARTITIONS_SINCE = 12;
/** Producers do not retry these on a produce. NOT_ENOUGH_REPLICAS makes them retry without refreshing metadata. */
const COORDINATOR_ERRORS: ReadonlySet<string> = new Set([
  'NETWORK_EXCEPTION',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'COORDINATOR_NOT_AVAILABLE',
  'NOT_COORDINATOR',
]);

type TopicData = ProduceRequest['topicData'][number];

/** A transactional batch of a request, before its validation. */
interface Write {
  readonly partition: Partition;
  readonly batch: RecordBatch;
}

/** The coordinator did not confirm a write. Like Kafka, the broker reports it without the log start offset. */
export class VerificationFailed extends ApiError {}

/** Confirms with the coordinator that the batches of one produce request belong to an open transaction (KIP-890). */
export class ProduceVerification {
  /** Resolves when every partition has an outcome. Undefined if the coordinator is not needed. */
  readonly pending: Promise<unknown> | undefined;
  /** `open`: the transaction already had records there. `unverified`: verification is turned off. */
  readonly #outcomes = new Map<Partition, VerificationGuard | ApiError | 'open' | 'unverified'>();

  /** @param find Returns a partition that this node hosts, or undefined. */
  constructor(
    private readonly request: ProduceRequest,
    private readonly apiVersion: number,
    private readonly components: Dependencies,
    find: (topic: TopicData, index: number) => Partition | undefined,
  ) {
    const writes = transactionalWrites(request, find);
    const isMixed = writes.some(({ batch }) => !isSameProducer(batch, writes[0]!.batch));
    const waits: Promise<void>[] = [];
    for (const write of writes) {
      try {
        if (isMixed) throw new ApiError('INVALID_PRODUCER_ID_MAPPING', 'the request has batches of several producers');
        const wait = this.#start(write);
        if (wait !== undefined) waits.push(wait);
      } catch (reason) {
        this.#fail(write.partition, reason);
      }
    }
    this.pending = waits.length === 0 ? undefined : Promise.all(waits);
  }

  /** Throws an ApiError unless a validated transactional batch may be appended in this tick. */
  check(partition: Partition, { producerId, producerEpoch, baseSequence, hasProducerId }: RecordBatch): void {
    if (!hasProducerId) throw new ApiError('INVALID_RECORD', 'a transactional batch must have a producer id');
    const outcome = this.#outcomes.get(partition);
    if (outcome === undefined) throw new ApiError('NOT_LEADER_OR_FOLLOWER', `${partition.name} has just been opened`);
    if (outcome instanceof ApiError) throw outcome;
    if (outcome === 'unverified') return;
    partition.transactions.checkWrite(
      producerId,
      producerEpoch,
      outcome === 'open' ? undefined : outcome,
      baseSequence,
    );
  }

  #start({ partition, batch }: Write): Promise<void> | undefined {
    partition.mustLead();
    const verifyOnly = this.apiVersion < ADDS_PARTITIONS_SINCE;
    if (verifyOnly && !isVerificationEnabled(this.components)) {
      this.#outcomes.set(partition, 'unverified');
      return undefined;
    }
    const { producerId, producerEpoch, baseSequence } = batch;
    const transactionalId = this.request.transactionalId ?? '';
    const { topic, index } = partition;
    const write = { transactionalId, producerId, producerEpoch, topic, partition: index, verifyOnly };
    const verifying = partition.transactions.verify(this.components.transactionVerifier, write, baseSequence);
    if (verifying === undefined) this.#outcomes.set(partition, 'open');
    return verifying?.then(
      (guard) => void this.#outcomes.set(partition, guard),
      (reason: unknown) => this.#fail(partition, reason),
    );
  }

  #fail(partition: Partition, reason: unknown): void {
    if (!(reason instanceof ApiError)) throw reason;
    this.#outcomes.set(partition, toProduceError(reason, this.apiVersion));
  }
}

function transactionalWrites(
  { topicData }: ProduceRequest,
  find: (topic: TopicData, index: number) => Partition | undefined,
): Write[] {
  const writes: Write[] = [];
  for (const topic of topicData) {
    for (const { index, records } of topic.partitionData) {
      const batch = transactionalBatchOf(records);
      const partition = batch && find(topic, index);
      if (batch && partition && !INTERNAL_TOPICS.has(partition.topic)) writes.push({ partition, batch });
    }
  }
  return writes;
}

function transactionalBatchOf(records: Uint8Array | null): RecordBatch | undefined {
  if (records === null || !isTransactionalAt(records, 0)) return undefined;
  const batch = tryParseBatch(records);
  return batch?.hasProducerId === true && !batch.isControl ? batch : undefined;
}

function isSameProducer(left: RecordBatch, right: RecordBatch): boolean {
  return left.producerId === right.producerId && left.producerEpoch === right.producerEpoch;
}

/** transaction.partition.verification.enable. It does not apply to version 2, whose writes add their partitions. */
export function isVerificationEnabled({ metadata, config }: Dependencies): boolean {
  const text = brokerConfigText(metadata.image.configs, config.statics, 'transaction.partition.verification.enable');
  return text?.trim().toLowerCase() !== 'false';
}

/** Translates a coordinator's error to one that a producer of this version handles. */
function toProduceError({ code, detail }: ApiError, apiVersion: number): VerificationFailed {
  if (COORDINATOR_ERRORS.has(code) || (code === 'CONCURRENT_TRANSACTIONS' && apiVersion < ADDS_PARTITIONS_SINCE)) {
    return new VerificationFailed('NOT_ENOUGH_REPLICAS', `the transaction could not be verified: ${code}`);
  }
  const isUnknownToClient = code === 'TRANSACTION_ABORTABLE' && apiVersion < ABORTABLE_SINCE;
  return new VerificationFailed(isUnknownToClient ? 'INVALID_TXN_STATE' : code, detail);
}
