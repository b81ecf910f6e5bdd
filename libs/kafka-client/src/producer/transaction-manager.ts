import { backoffDelayMs, sleep } from '@trunkline/kernel';
import {
  AddOffsetsToTxn,
  AddPartitionsToTxn,
  type AnyApi,
  type Decoded,
  EndTxn,
  InitProducerId,
  TxnOffsetCommit,
} from '@trunkline/kafka-protocol';
import { retryPolicy } from '../backoff.js';
import type { BodyOf, Cluster, Target } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import type { ProducerMachine } from './producer-machine.js';
import type { ProducerSettings } from './producer-options.js';
import { type TransactionGroup, type OffsetToCommit, offsetCodes, offsetTopics } from './transaction-offsets.js';
import { TransactionState, coordinatorError } from './transaction-state.js';

/** The retry delay while the coordinator is still completing the previous transaction. */
const CONCURRENT_RETRY_MS = 20;
const ADD_PARTITIONS_VERSION_MAX = 3;
/** From these versions on, partitions and groups join a transaction implicitly when written to (KIP-890). */
const V2 = { endTxn: 5, txnOffsetCommit: 5, transactionVersion: 2 } as const;

/** The producer operations that the transaction manager uses. */
export interface TransactionHost {
  readonly cluster: Cluster;
  readonly settings: ProducerSettings;
  readonly machine: ProducerMachine;
  /** Aborted when the producer is closed. */
  readonly signal: AbortSignal;
  /** Performs the machine's effects and sends what can be sent. */
  act(): void;
  /** Fails every incomplete record. */
  failPending(errorOf: () => KafkaError): void;
  /** Resolves once no request is in flight. */
  idle(): Promise<void>;
  /** Resolves once every record is complete. */
  flush(): Promise<void>;
}

interface CoordinatorRequest<A extends AnyApi> {
  readonly target: Target;
  readonly api: A;
  readonly body: BodyOf<A>;
  readonly codeOf: (response: Decoded<A['response']>) => number;
  readonly versionMin?: number;
  readonly versionMax?: number;
}

/** Runs a transactional producer's requests to its coordinator (KIP-98, KIP-360, KIP-447, KIP-890). */
export class TransactionManager {
  readonly state: TransactionState;
  readonly #target: Target;
  #isV2 = false;
  /** Whether a request of this epoch got no response. It may still arrive, and act on a later transaction. */
  #hasLostRequest = false;
  #partitionsToAdd: { readonly topic: string; readonly partition: number }[] = [];
  #adding: Promise<void> | undefined;
  readonly #sendingOffsets = new Set<Promise<void>>();

  constructor(
    private readonly host: TransactionHost,
    private readonly transactionalId: string,
  ) {
    this.state = new TransactionState(transactionalId);
    this.#target = { kind: 'coordinator', type: 'transaction', key: transactionalId };
  }

  async init(): Promise<void> {
    const { state, host } = this;
    state.check('initTransactions');
    state.phase = 'initializing';
    try {
      await this.#initProducerId(-1n, -1);
      const nodeId = await host.cluster.coordinator('transaction', this.transactionalId);
      const level = (await host.cluster.features(nodeId)).get('transaction.version') ?? 0;
      this.#isV2 = level >= V2.transactionVersion;
      state.phase = 'ready';
    } catch (reason) {
      if (!this.#failed(KafkaError.from(reason, 'UNREACHABLE', state.about))) state.phase = 'new';
      throw reason;
    }
  }

  begin(): void {
    this.state.check('beginTransaction');
    this.state.phase = 'open';
    this.host.machine.setImplicitAdd(this.#isV2);
  }

  /** Called when a batch of the transaction is sent. */
  onBatchSent(): void {
    this.state.isStarted = true;
  }

  /** Produce 12 and later add partitions implicitly, so they are used only if the cluster has transaction version 2. */
  get produceVersionMax(): number {
    return this.#isV2 ? 13 : 11;
  }

  /** Handles a permanently failed batch. At best, the transaction can still be aborted. */
  batchFailed(error: KafkaError): void {
    if (this.#failed(error)) return;
    const { state, host } = this;
    if (state.phase === 'abortable') host.machine.failWaiting(() => state.errorFor('send')!);
  }

  async commit(): Promise<void> {
    const { state, host } = this;
    state.check('commitTransaction');
    if (state.phase === 'open') {
      state.phase = 'committing';
      await Promise.all([host.flush(), ...this.#sendingOffsets]);
      if ((state.phase as string) !== 'committing') state.check('commitTransaction');
    }
    await this.#end(true);
  }

  async abort(): Promise<void> {
    const { state, host } = this;
    state.check('abortTransaction');
    if (state.phase !== 'unsettled') {
      const cause = state.cause;
      state.phase = 'aborting';
      host.failPending(() => abortedError(state.about, cause));
      host.act();
      await Promise.all([host.idle(), this.#adding, ...this.#sendingOffsets]);
    }
    await this.#end(false);
  }

  /** Aborts an open transaction when the producer closes, as a best effort. Never rejects. */
  async leave(): Promise<void> {
    if (this.state.errorFor('abortTransaction') !== undefined || this.state.phase === 'unsettled') return;
    await this.abort().catch(() => {}); // Otherwise the broker aborts it after transactionTimeoutMs.
  }

  async sendOffsets(offsets: readonly OffsetToCommit[], group: TransactionGroup): Promise<void> {
    this.state.check('sendOffsetsToTransaction');
    if (offsets.length === 0) return;
    const sent = this.#sendOffsets(offsets, group);
    const settled = sent.catch(() => {}); // The caller gets the error. Commit and abort only wait.
    this.#sendingOffsets.add(settled);
    try {
      await sent;
    } catch (reason) {
      const error = KafkaError.from(reason, 'UNREACHABLE', this.state.about);
      this.batchFailed(error);
      this.host.act();
      throw error;
    } finally {
      this.#sendingOffsets.delete(settled);
    }
  }

  /** Adds a partition to the transaction, after which its batches are sent. Additions in one tick share a request. */
  addPartition(topic: string, partition: number): void {
    this.#partitionsToAdd.push({ topic, partition });
    this.#adding ??= this.#addPendingPartitions().finally(() => (this.#adding = undefined));
  }

  async #addPendingPartitions(): Promise<void> {
    const { host, state } = this;
    await Promise.resolve();
    try {
      while (this.#partitionsToAdd.length > 0) {
        const added = this.#partitionsToAdd.filter((each) => !this.#isInTransaction(each));
        this.#partitionsToAdd = [];
        if (state.phase !== 'open' && state.phase !== 'committing') return;
        if (added.length > 0) await this.#addPartitions(added);
        for (const { topic, partition } of added) host.machine.partitionAdded(topic, partition);
        host.act();
      }
    } catch (reason) {
      this.#partitionsToAdd = [];
      this.batchFailed(KafkaError.from(reason, 'UNREACHABLE', state.about));
      host.act();
    }
  }

  #isInTransaction({ topic, partition }: { readonly topic: string; readonly partition: number }): boolean {
    return this.host.machine.writerOf(topic, partition)?.isInTransaction ?? false;
  }

  async #addPartitions(added: readonly { readonly topic: string; readonly partition: number }[]): Promise<void> {
    const topics = new Map<string, number[]>();
    for (const { topic, partition } of added) {
      const partitions = topics.getOrInsert(topic, []);
      if (!partitions.includes(partition)) partitions.push(partition);
    }
    const { producerId, producerEpoch } = this.host.machine.identity!;
    this.state.isStarted = true;
    await this.#request({
      target: this.#target,
      api: AddPartitionsToTxn,
      versionMax: ADD_PARTITIONS_VERSION_MAX,
      body: {
        v3AndBelowTransactionalId: this.transactionalId,
        v3AndBelowProducerId: producerId,
        v3AndBelowProducerEpoch: producerEpoch,
        v3AndBelowTopics: [...topics].map(([name, partitions]) => ({ name, partitions })),
      },
      codeOf: ({ resultsByTopicV3AndBelow }) => {
        const codes = resultsByTopicV3AndBelow.flatMap(({ resultsByPartition }) =>
          resultsByPartition.map(({ partitionErrorCode }) => partitionErrorCode),
        );
        return mostSignificant(codes);
      },
    });
  }

  async #sendOffsets(offsets: readonly OffsetToCommit[], group: TransactionGroup): Promise<void> {
    const { transactionalId, host } = this;
    const { producerId, producerEpoch } = host.machine.identity!;
    const member = typeof group === 'string' ? { groupId: group } : group;
    const { groupId } = member;
    const identity = { transactionalId, producerId, producerEpoch, groupId };
    this.state.isStarted = true;
    if (!this.#isV2) {
      await this.#request({
        target: this.#target,
        api: AddOffsetsToTxn,
        body: identity,
        codeOf: ({ errorCode }) => errorCode,
      });
    }
    await this.#request({
      target: { kind: 'coordinator', type: 'group', key: groupId },
      api: TxnOffsetCommit,
      body: {
        ...identity,
        memberId: member.memberId ?? '',
        generationId: member.generationId ?? member.generation ?? -1,
        groupInstanceId: member.groupInstanceId ?? member.instanceId ?? null,
        topics: offsetTopics(offsets),
      },
      codeOf: (response) => mostSignificant(offsetCodes(response)),
      ...(this.#isV2
        ? { versionMin: V2.txnOffsetCommit }
        : { versionMax: V2.txnOffsetCommit - 1, ...(member.memberId !== undefined && { versionMin: 3 }) }),
    });
  }

  async #end(commits: boolean): Promise<void> {
    const { state, host, transactionalId } = this;
    state.commits = commits;
    state.phase = commits ? 'committing' : 'aborting';
    const { producerId, producerEpoch } = host.machine.identity!;
    let next = { producerId: -1n, producerEpoch: -1 };
    try {
      if (state.isStarted) {
        next = await this.#request({
          target: this.#target,
          api: EndTxn,
          body: { transactionalId, producerId, producerEpoch, committed: commits },
          codeOf: ({ errorCode }) => errorCode,
          ...(this.#isV2 ? { versionMin: V2.endTxn } : { versionMax: V2.endTxn - 1 }),
        });
      }
      if (next.producerId >= 0n) host.machine.begin({ producerId: next.producerId, producerEpoch: next.producerEpoch });
      else if (host.machine.needsNewEpoch) await this.#initProducerId(producerId, producerEpoch);
      else if (this.#hasLostRequest) await this.#fenceLostRequests(producerId, producerEpoch);
      state.ended();
    } catch (reason) {
      const error = KafkaError.from(reason, 'UNREACHABLE', state.about);
      if (!this.#failed(error)) this.#unsettled(error);
      throw error;
    }
  }

  /** Handles a commit or abort that failed without a fatal error, by deciding whether it can be repeated. */
  #unsettled(error: KafkaError): void {
    const { state } = this;
    if (error.is('INVALID_TXN_STATE')) state.phase = 'fatal';
    else if (error.retriable) state.phase = 'unsettled';
    else state.phase = state.commits ? 'abortable' : 'unsettled';
    state.cause = error;
  }

  /** Protocol version 1 keeps its epoch from one transaction to the next (KAFKA-17754), unless the producer bumps it. */
  async #fenceLostRequests(producerId: bigint, producerEpoch: number): Promise<void> {
    try {
      if (!this.#isV2) await this.#initProducerId(producerId, producerEpoch);
    } catch (reason) {
      if (!(reason instanceof KafkaError && reason.is('UNSUPPORTED_BROKER'))) throw reason; // Before Kafka 2.5.
    }
  }

  async #initProducerId(producerId: bigint, producerEpoch: number): Promise<void> {
    const { transactionTimeoutMs } = this.host.settings;
    const body = await this.#request({
      target: this.#target,
      api: InitProducerId,
      versionMax: 5,
      ...(producerId >= 0n && { versionMin: 3 }),
      body: { transactionalId: this.transactionalId, transactionTimeoutMs, producerId, producerEpoch },
      codeOf: ({ errorCode }) => errorCode,
    });
    this.host.machine.begin({ producerId: body.producerId, producerEpoch: body.producerEpoch });
    this.#hasLostRequest = false;
  }

  #failed(error: KafkaError): boolean {
    const { state, host } = this;
    const wasFatal = state.phase === 'fatal';
    const isFatal = state.failed(error);
    if (isFatal && !wasFatal) {
      host.failPending(() => state.errorFor('send')!);
      host.act();
    }
    return isFatal;
  }

  /** Retries a request until it succeeds, fails permanently or `deliveryTimeoutMs` has passed. */
  async #request<A extends AnyApi>(request: CoordinatorRequest<A>): Promise<Decoded<A['response']>> {
    const { cluster, settings, signal } = this.host;
    const { clock } = cluster.ports;
    const untilMs = clock.monotonicMs() + settings.deliveryTimeoutMs;
    const { target, api, body, codeOf, versionMin, versionMax } = request;
    const versions = {
      ...(versionMin !== undefined && { versionMin }),
      ...(versionMax !== undefined && { versionMax }),
    };
    for (let failures = 1; ; failures++) {
      let error: KafkaError | undefined;
      const leftMs = Math.max(1, untilMs - clock.monotonicMs());
      try {
        const timeoutMs = Math.min(settings.requestTimeoutMs, leftMs);
        const response = await cluster.request(target, api, body, { timeoutMs, signal, ...versions });
        error = coordinatorError(codeOf(response.body), this.state.about);
        if (error === undefined) return response.body;
      } catch (reason) {
        error = KafkaError.from(reason, 'UNREACHABLE', this.state.about);
        this.#hasLostRequest ||= error.is('TIMED_OUT', 'DISCONNECTED');
      }
      if (!error.retriable) throw error;
      const isBusy = error.is('CONCURRENT_TRANSACTIONS', 'COORDINATOR_LOAD_IN_PROGRESS');
      if (!isBusy && target.kind === 'coordinator') cluster.forgetCoordinator(target.type, target.key);
      const delayMs = error.is('CONCURRENT_TRANSACTIONS')
        ? CONCURRENT_RETRY_MS
        : backoffDelayMs(retryPolicy(settings), failures);
      if (clock.monotonicMs() + delayMs >= untilMs) throw error;
      await sleep(cluster, delayMs, signal);
      // The producer was fenced or closed meanwhile, so stop retrying.
      if (this.state.phase === 'fatal') throw this.state.cause ?? error;
    }
  }
}

/** Picks the most significant code: permanent errors, then retriable ones, then OPERATION_NOT_ATTEMPTED. */
function mostSignificant(codes: readonly number[]): number {
  let found: KafkaError | undefined;
  for (const code of codes) {
    const error = KafkaError.ofCode(code, '');
    if (error === undefined) continue;
    if (found === undefined || found.is('OPERATION_NOT_ATTEMPTED') || (found.retriable && !error.retriable)) {
      if (found === undefined || !error.is('OPERATION_NOT_ATTEMPTED')) found = error;
    }
  }
  return found?.number ?? 0;
}

function abortedError(about: string, cause: KafkaError | undefined): KafkaError {
  const detail = 'the transaction was aborted';
  return new KafkaError('ABORTED', cause === undefined ? detail : `${detail}: ${cause.detail}`, { about, cause });
}
