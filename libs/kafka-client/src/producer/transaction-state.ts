import { KafkaError, type KafkaErrorName } from '../error.js';

/**
 * The phases of a transactional producer: `new` → initTransactions → `ready` → begin → `open` → commit or abort →
 * `ready`.
 *
 * - `abortable`: part of the transaction failed, so it can only be aborted.
 * - `unsettled`: a commit or abort has an unknown outcome and must be repeated.
 * - `fatal`: the producer is unusable.
 */
export type TransactionPhase =
  'new' | 'initializing' | 'ready' | 'open' | 'committing' | 'aborting' | 'abortable' | 'unsettled' | 'fatal';

/** The calls whose validity depends on the phase. */
export type TransactionCall =
  | 'initTransactions'
  | 'beginTransaction'
  | 'send'
  | 'sendOffsetsToTransaction'
  | 'commitTransaction'
  | 'abortTransaction';

const ALLOWED: Readonly<Record<TransactionCall, readonly TransactionPhase[]>> = {
  initTransactions: ['new'],
  beginTransaction: ['ready'],
  send: ['open'],
  sendOffsetsToTransaction: ['open'],
  commitTransaction: ['open', 'unsettled'],
  abortTransaction: ['open', 'abortable', 'unsettled'],
};

const REASONS: Readonly<Record<TransactionPhase, readonly [why: string, advice: string]>> = {
  new: ['the producer has no producer id yet', 'await initTransactions() first'],
  initializing: ['initTransactions is in progress', 'await it first'],
  ready: ['no transaction is open', 'call beginTransaction() first'],
  open: ['a transaction is open', 'commit or abort it first'],
  committing: ['the transaction is being committed', 'await commitTransaction() first'],
  aborting: ['the transaction is being aborted', 'await abortTransaction() first'],
  abortable: ['the transaction has failed', 'call abortTransaction()'],
  unsettled: ['the outcome of the transaction is unknown', 'repeat the same commit or abort'],
  fatal: ['the producer has failed permanently', 'close it and create a new one'],
};

/** These errors are fatal for a transactional producer, whichever request returns them. */
const FATAL = new Set<KafkaErrorName>([
  'PRODUCER_FENCED',
  'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
  'CLUSTER_AUTHORIZATION_FAILED',
  'INVALID_PRODUCER_ID_MAPPING',
  'TRANSACTION_COORDINATOR_FENCED',
  'INVALID_TRANSACTION_TIMEOUT',
  'UNSUPPORTED_VERSION',
  'UNSUPPORTED_BROKER',
  'CLOSED',
]);

/** Tracks which calls a transactional producer allows. It performs no I/O. */
export class TransactionState {
  phase: TransactionPhase = 'new';
  /** The cause of the `abortable`, `unsettled` or `fatal` phase. */
  cause: KafkaError | undefined;
  /** Whether the transaction is ending with a commit rather than an abort. */
  commits = false;
  /** Whether the coordinator knows of the transaction, so that ending it requires EndTxn. */
  isStarted = false;

  constructor(readonly transactionalId: string) {}

  get about(): string {
    return `transactional id ${this.transactionalId}`;
  }

  /** Returns the error for a call that is not allowed now, or undefined if it is allowed. */
  errorFor(call: TransactionCall): KafkaError | undefined {
    const { phase, cause, about } = this;
    const otherEnd = phase === 'unsettled' && this.commits !== (call === 'commitTransaction');
    if (ALLOWED[call].includes(phase) && !otherEnd) return undefined;
    const [why, advice] = REASONS[phase];
    if (cause === undefined) return new KafkaError('MISUSE', `${call}: ${why}`, { about, advice });
    const code = phase === 'abortable' && cause.retriable ? 'TRANSACTION_ABORTABLE' : cause.code;
    return new KafkaError(code, `${call}: ${why}: ${cause.detail}`, { about, advice, cause });
  }

  check(call: TransactionCall): void {
    const error = this.errorFor(call);
    if (error !== undefined) throw error;
  }

  /** Records a failure in the transaction. Returns whether it is fatal for the producer. */
  failed(error: KafkaError): boolean {
    if (this.phase === 'fatal') return true;
    if (FATAL.has(error.code)) {
      this.phase = 'fatal';
      this.cause = error;
      return true;
    }
    if (this.phase === 'open' || this.phase === 'committing') {
      this.phase = 'abortable';
      this.cause = error;
    }
    return false;
  }

  /** Records that the transaction ended as requested. */
  ended(): void {
    this.phase = 'ready';
    this.cause = undefined;
    this.isStarted = false;
  }
}

/** Converts a coordinator's error code. A stale epoch means that the producer is fenced, whichever code reports it. */
export function coordinatorError(code: number, about: string): KafkaError | undefined {
  const error = KafkaError.ofCode(code, about);
  if (error === undefined) return undefined;
  if (error.is('INVALID_PRODUCER_EPOCH', 'PRODUCER_FENCED')) {
    const detail = 'a newer producer has this transactional id, or the transaction timed out';
    return new KafkaError('PRODUCER_FENCED', detail, { about, advice: 'close this producer' });
  }
  return error;
}
