import { ApiError, type Epoch } from '@trunkline/kernel';
import type { AppendInfo, Log, ProducerStatus } from '@trunkline/broker-log';
import type { EndTransactionMarker, RecordBatch } from '@trunkline/kafka-records';
import type { TransactionalWrite, TransactionVerifier } from './transaction-verifier.js';

/** The limit on producers per partition between the start of a verification and their first append. */
const GUARDS_MAX = 1000;
/** How often a version 2 write is verified again because a marker of its own epoch arrived meanwhile. */
const REPEATS_MAX = 2;
/** From this transaction version on, every marker has a new producer epoch (KIP-890). */
const EPOCH_BUMP_SINCE = 2;
const EPOCH_MAX = 0x7fff;

/** The decision of a transaction, as a coordinator or an administrator sends it to a partition. */
export interface TransactionMarker extends EndTransactionMarker {
  readonly producerId: bigint;
  readonly producerEpoch: number;
  /** 0 if the sender gave none. */
  readonly transactionVersion: number;
}

/** Proves that no marker has ended a producer's transaction in a partition since its verification started. */
export interface VerificationGuard {
  readonly producerEpoch: number;
  /** Whether the producer uses transaction version 2. */
  readonly bumpsEpoch: boolean;
  /** The lowest sequence that the producer has sent since the guard was created, or -1 for a coordinator's batch. */
  lowestSequence: number;
  /** `used`: the transaction has opened or ended here. `dropped`: its markers are no longer watched. */
  state: 'valid' | 'used' | 'dropped';
}

/**
 * Decides which transactional batches and markers a partition leader accepts (KIP-890).
 *
 * A batch that arrives after its transaction's marker would open a transaction that never ends, or join the next one.
 * The first batch of a transaction is therefore verified with the coordinator. A marker can still overtake the
 * coordinator's response, so each verification has a guard, which the marker revokes.
 */
export class TransactionGate {
  /** By producer id, oldest first. */
  readonly #guards = new Map<bigint, VerificationGuard>();

  constructor(private readonly log: Log) {}

  /**
   * Verifies a write with the coordinator and resolves with the guard for {@link checkWrite}. Returns undefined without
   * a request if the transaction is already open here. Throws INVALID_PRODUCER_EPOCH; rejects as the verifier does.
   */
  verify(
    verifier: TransactionVerifier,
    write: TransactionalWrite,
    baseSequence = -1,
  ): Promise<VerificationGuard> | undefined {
    if (this.#isOpen(write.producerId, write.producerEpoch)) return undefined;
    return this.#verify(verifier, write, baseSequence);
  }

  /**
   * Throws ApiError INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE, OUT_OF_ORDER_SEQUENCE_NUMBER or, if a retry can succeed,
   * NOT_ENOUGH_REPLICAS, unless a transactional batch may be appended in this tick.
   */
  checkWrite(producerId: bigint, producerEpoch: number, guard: VerificationGuard | undefined, baseSequence = -1): void {
    if (this.#isOpen(producerId, producerEpoch)) return;
    if (guard === undefined || guard.state === 'used') {
      throw new ApiError('INVALID_TXN_STATE', `the transaction of producer ${producerId} ended before this write`);
    }
    if (guard.state === 'dropped') {
      throw new ApiError('NOT_ENOUGH_REPLICAS', `the transaction of producer ${producerId} must be verified again`);
    }
    // The log accepts any first sequence from a producer that it does not know, even if an earlier batch has failed.
    const expected = guard.bumpsEpoch ? 0 : guard.lowestSequence;
    if (baseSequence <= expected || this.#status(producerId) !== undefined) return;
    const problem = `producer ${producerId}: got sequence ${baseSequence}, expected ${expected}`;
    throw new ApiError('OUT_OF_ORDER_SEQUENCE_NUMBER', problem);
  }

  /** Throws ApiError INVALID_PRODUCER_EPOCH or TRANSACTION_COORDINATOR_FENCED unless a marker may be appended now. */
  checkMarker({ producerId, producerEpoch, coordinatorEpoch, transactionVersion }: TransactionMarker): void {
    const isOpen = this.#isOpen(producerId, producerEpoch);
    // The marker would end the next transaction, which has the epoch that the previous marker introduced (KIP-1228).
    if (isOpen && transactionVersion >= EPOCH_BUMP_SINCE && producerEpoch < EPOCH_MAX) {
      const problem = `the marker for producer ${producerId} is late: epoch ${producerEpoch} has an open transaction`;
      throw new ApiError('INVALID_PRODUCER_EPOCH', problem);
    }
    const known = this.#status(producerId)?.coordinatorEpoch ?? coordinatorEpoch;
    if (coordinatorEpoch >= known) return;
    const problem = `coordinator epoch ${coordinatorEpoch} in the marker for producer ${producerId} is older than ${known}`;
    throw new ApiError('TRANSACTION_COORDINATOR_FENCED', problem);
  }

  /** Appends a transactional batch or a marker to the log, and updates the producer's guard. Only `Partition` calls it. */
  append(batch: RecordBatch, leaderEpoch: Epoch): AppendInfo {
    const { producerId, producerEpoch, isControl } = batch;
    const guard = this.#guards.get(producerId);
    if (guard === undefined) return this.log.appendAsLeader(batch, leaderEpoch);
    const before = this.#status(producerId);
    const appended = this.log.appendAsLeader(batch, leaderEpoch);
    // In version 2 the next transaction may start before the previous marker arrives, which has the same epoch.
    const endsOlderEpoch =
      before !== undefined && before.currentTxnStartOffset >= 0 && before.producerEpoch < producerEpoch;
    const isPrevious = producerEpoch < guard.producerEpoch || (producerEpoch === guard.producerEpoch && endsOlderEpoch);
    const isUsed = isControl ? !(guard.bumpsEpoch && isPrevious) : this.#isOpen(producerId, producerEpoch);
    if (isUsed) this.#revoke(producerId, producerEpoch < guard.producerEpoch ? 'dropped' : 'used');
    return appended;
  }

  /** Revokes all guards, because markers may be appended as a follower. */
  revokeAll(): void {
    for (const producerId of this.#guards.keys()) this.#revoke(producerId, 'dropped');
  }

  async #verify(
    verifier: TransactionVerifier,
    write: TransactionalWrite,
    baseSequence: number,
  ): Promise<VerificationGuard> {
    for (let repeats = 0; ; repeats++) {
      const guard = this.#guardFor(write, baseSequence);
      await verifier.verify(write);
      const isSettled = guard.state === 'valid' || write.verifyOnly || repeats === REPEATS_MAX;
      if (isSettled || this.#isOpen(write.producerId, write.producerEpoch)) return guard;
    }
  }

  #guardFor({ producerId, producerEpoch, verifyOnly }: TransactionalWrite, baseSequence: number): VerificationGuard {
    const existing = this.#guards.get(producerId);
    if (existing?.producerEpoch === producerEpoch) {
      existing.lowestSequence = Math.min(existing.lowestSequence, baseSequence);
      return existing;
    }
    const guard = { producerEpoch, bumpsEpoch: !verifyOnly, lowestSequence: baseSequence, state: 'valid' as const };
    this.#revoke(producerId, 'dropped');
    if (this.#guards.size >= GUARDS_MAX) this.#revoke(this.#guards.keys().next().value!, 'dropped');
    this.#guards.set(producerId, guard);
    return guard;
  }

  #revoke(producerId: bigint, state: 'used' | 'dropped'): void {
    const guard = this.#guards.get(producerId);
    if (guard !== undefined) guard.state = state;
    this.#guards.delete(producerId);
  }

  /** Whether the producer has an open transaction in this epoch. Throws INVALID_PRODUCER_EPOCH for an old epoch. */
  #isOpen(producerId: bigint, producerEpoch: number): boolean {
    const status = this.#status(producerId);
    if (status === undefined || producerEpoch > status.producerEpoch) return false;
    if (producerEpoch === status.producerEpoch) return status.currentTxnStartOffset >= 0;
    const problem = `epoch ${producerEpoch} of producer ${producerId} is older than ${status.producerEpoch}`;
    throw new ApiError('INVALID_PRODUCER_EPOCH', problem);
  }

  #status(producerId: bigint): ProducerStatus | undefined {
    return this.log.transactions?.producer(producerId);
  }
}
