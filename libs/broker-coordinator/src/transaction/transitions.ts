import {
  NO_PARTITIONS,
  NO_PRODUCER_ID,
  type ProducerIdentity,
  type StoredTransaction,
  type TransactionPartitions,
  isPrepared,
  transactionPartitions,
} from './transaction-records.js';
import type {
  AddPartitionsRequest,
  EndTransactionRequest,
  InitTransactionRequest,
  TransactionErrorCode,
  TransactionRequest,
  TransactionResult,
} from './transaction-requests.js';

/** The highest epoch that a producer gets. The one above it is reserved for the markers that fence this one. */
export const PRODUCER_EPOCH_MAX = 32_766;

const EPOCH_BUMP_VERSION = 2;

/** The effect of a request on one transactional id. */
export interface Transition {
  /** The state to store, if it changes. */
  readonly next?: StoredTransaction;
  /** `wait`: decide the request again once the prepared transaction is complete. */
  readonly result: TransactionResult | { readonly kind: 'wait' };
}

const WAIT: Transition = { result: { kind: 'wait' } };
const NEEDS_PRODUCER_ID: Transition = { result: { kind: 'needs-producer-id' } };

/** Decides a request against the state of its transactional id, which is undefined for an unknown id. */
export function transition(
  current: StoredTransaction | undefined,
  request: TransactionRequest,
  wallMs: number,
): Transition {
  if (current !== undefined && isPrepared(current)) {
    // The state after completion is already known, so a request that would fail then does not wait.
    const { result } = transition(completed(current, wallMs), request, wallMs);
    return result.kind === 'ok' ? WAIT : { result };
  }
  if (request.kind === 'init') return init(current, request, wallMs);
  if (current === undefined) return rejected('INVALID_PRODUCER_ID_MAPPING');
  return request.kind === 'add' ? add(current, request, wallMs) : end(current, request, wallMs);
}

/** The state after all markers of a prepared transaction are written. */
export function completed(prepared: StoredTransaction, wallMs: number): StoredTransaction {
  const rotates = prepared.nextProducerId !== NO_PRODUCER_ID;
  return {
    ...prepared,
    producerId: rotates ? prepared.nextProducerId : prepared.producerId,
    producerEpoch: rotates ? 0 : prepared.producerEpoch,
    state: prepared.state === 'PrepareCommit' ? 'CompleteCommit' : 'CompleteAbort',
    nextProducerId: NO_PRODUCER_ID,
    partitions: NO_PARTITIONS,
    updatedMs: wallMs,
  };
}

/**
 * Aborts an open transaction under a new epoch, so that its producer can write no more. `mayRecover` lets that producer
 * obtain the new epoch, which is right unless another instance is replacing it.
 */
export function fenced(open: StoredTransaction, mayRecover: boolean, wallMs: number): StoredTransaction {
  return {
    ...open,
    producerEpoch: open.producerEpoch + 1,
    state: 'PrepareAbort',
    previousProducerId: mayRecover ? open.producerId : NO_PRODUCER_ID,
    updatedMs: wallMs,
    transactionVersion: EPOCH_BUMP_VERSION,
  };
}

function init(current: StoredTransaction | undefined, request: InitTransactionRequest, wallMs: number): Transition {
  const { expected, timeoutMs, unusedProducerId } = request;
  const isRetry = current !== undefined && expected !== undefined && isPreviousEpoch(current, expected);
  if (current !== undefined && expected !== undefined && !isRetry && !isCurrentEpoch(current, expected)) {
    return rejected('PRODUCER_FENCED');
  }
  if (current?.state === 'Ongoing') return { ...WAIT, next: fenced(current, expected !== undefined, wallMs) };
  const epoch = current === undefined ? Infinity : current.producerEpoch + (isRetry ? 0 : 1);
  const needsNewId = epoch > PRODUCER_EPOCH_MAX;
  const producerId = needsNewId ? unusedProducerId : current?.producerId;
  if (producerId === undefined) return NEEDS_PRODUCER_ID;
  return stored({
    producerId,
    producerEpoch: needsNewId ? 0 : epoch,
    state: 'Empty',
    previousProducerId: current === undefined || expected === undefined ? NO_PRODUCER_ID : expected.producerId,
    nextProducerId: NO_PRODUCER_ID,
    timeoutMs,
    partitions: NO_PARTITIONS,
    startedMs: -1,
    updatedMs: wallMs,
    transactionVersion: 0,
  });
}

function add(current: StoredTransaction, request: AddPartitionsRequest, wallMs: number): Transition {
  if (!isCurrentEpoch(current, request)) return wrongProducer(current, request);
  const isOpen = current.state === 'Ongoing';
  if (request.verifyOnly || (isOpen && includesAll(current.partitions, request.partitions))) return unchanged(current);
  return stored({
    ...current,
    state: 'Ongoing',
    previousProducerId: NO_PRODUCER_ID,
    partitions: isOpen ? transactionPartitions([...current.partitions, ...request.partitions]) : request.partitions,
    startedMs: isOpen ? current.startedMs : wallMs,
    updatedMs: wallMs,
  });
}

function end(current: StoredTransaction, request: EndTransactionRequest, wallMs: number): Transition {
  const { commit, bumpsEpoch } = request;
  const hasSameOutcome = current.state === (commit ? 'CompleteCommit' : 'CompleteAbort');
  if (bumpsEpoch && current.state !== 'Empty' && isPreviousEpoch(current, request)) {
    return hasSameOutcome ? repeatEnd(current, request, wallMs) : rejected('INVALID_TXN_STATE');
  }
  if (!isCurrentEpoch(current, request)) return wrongProducer(current, request);
  if (current.state === 'Ongoing') return prepare(current, request, wallMs);
  if (!bumpsEpoch) return hasSameOutcome ? unchanged(current) : rejected('INVALID_TXN_STATE');
  // A producer that does not know whether its writes opened a transaction aborts anyway. The bump fences those writes.
  return commit ? rejected('INVALID_TXN_STATE') : prepare({ ...current, startedMs: wallMs }, request, wallMs);
}

function prepare(current: StoredTransaction, request: EndTransactionRequest, wallMs: number): Transition {
  const { commit, bumpsEpoch, unusedProducerId } = request;
  const nextProducerId = bumpsEpoch && current.producerEpoch === PRODUCER_EPOCH_MAX ? unusedProducerId : NO_PRODUCER_ID;
  if (nextProducerId === undefined) return NEEDS_PRODUCER_ID;
  const prepared: StoredTransaction = {
    ...current,
    producerEpoch: current.producerEpoch + (bumpsEpoch ? 1 : 0),
    state: commit ? 'PrepareCommit' : 'PrepareAbort',
    previousProducerId: bumpsEpoch ? current.producerId : NO_PRODUCER_ID,
    nextProducerId,
    updatedMs: wallMs,
    transactionVersion: bumpsEpoch ? EPOCH_BUMP_VERSION : 0,
  };
  const complete = completed(prepared, wallMs);
  return { ...unchanged(complete), next: prepared.partitions.size === 0 ? complete : prepared };
}

/** Repeats the response to an EndTxn. An abort by timeout may have left an epoch that no producer can be given. */
function repeatEnd(current: StoredTransaction, request: EndTransactionRequest, wallMs: number): Transition {
  if (current.producerEpoch <= PRODUCER_EPOCH_MAX) return unchanged(current);
  if (request.unusedProducerId === undefined) return NEEDS_PRODUCER_ID;
  return stored({ ...current, producerId: request.unusedProducerId, producerEpoch: 0, updatedMs: wallMs });
}

function isCurrentEpoch(current: StoredTransaction, { producerId, producerEpoch }: ProducerIdentity): boolean {
  return (
    producerId === current.producerId && producerEpoch === current.producerEpoch && producerEpoch <= PRODUCER_EPOCH_MAX
  );
}

/** Whether the producer missed the latest bump, because the response was lost or its transaction timed out. */
function isPreviousEpoch(current: StoredTransaction, { producerId, producerEpoch }: ProducerIdentity): boolean {
  if (producerId === NO_PRODUCER_ID || producerId !== current.previousProducerId) return false;
  return producerEpoch === (producerId === current.producerId ? current.producerEpoch - 1 : PRODUCER_EPOCH_MAX);
}

function includesAll(held: TransactionPartitions, wanted: TransactionPartitions): boolean {
  for (const [topic, indexes] of wanted) {
    const heldIndexes = held.get(topic);
    for (const index of indexes) if (heldIndexes?.has(index) !== true) return false;
  }
  return true;
}

function wrongProducer(current: StoredTransaction, { producerId }: ProducerIdentity): Transition {
  return rejected(producerId === current.producerId ? 'PRODUCER_FENCED' : 'INVALID_PRODUCER_ID_MAPPING');
}

function rejected(code: TransactionErrorCode): Transition {
  return { result: { kind: 'error', code } };
}

function unchanged({ producerId, producerEpoch, partitions }: StoredTransaction): Transition {
  return { result: { kind: 'ok', producerId, producerEpoch, partitions } };
}

function stored(next: StoredTransaction): Transition {
  return { next, result: unchanged(next).result };
}
