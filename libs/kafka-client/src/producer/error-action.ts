import { ERROR_CODES, isRetriable } from '@trunkline/kafka-protocol';

/**
 * How a batch's result is handled:
 *
 * - `written`: it succeeded.
 * - `split`: split it and send the parts.
 * - `retry`: send it again.
 * - `bumpEpoch`: send it again under a bumped epoch, from sequence 0.
 * - `restart`: send it again under the same epoch, from sequence 0.
 * - `fail`: fail it with this error.
 */
export type ErrorAction = 'written' | 'split' | 'retry' | 'bumpEpoch' | 'restart' | 'fail';

/** The state of a batch when its response arrives. */
export interface BatchContext {
  readonly recordCount: number;
  /** Whether the response attributes the error to individual records. */
  readonly namesRecords?: boolean;
  readonly isIdempotent: boolean;
  readonly isTransactional: boolean;
  /** Whether a sequence error is expected, because an earlier batch has not arrived or this one was renumbered. */
  readonly isExplained: boolean;
  /** The offset after the last acknowledged record; -1 if there is none. */
  readonly lastAckedOffset: number;
  /** The log start offset in the response; -1 if not reported. */
  readonly logStartOffset: number;
}

const { code: DENIED } = ERROR_CODES.TOPIC_AUTHORIZATION_FAILED;
const { code: DUPLICATE } = ERROR_CODES.DUPLICATE_SEQUENCE_NUMBER;
const { code: OUT_OF_ORDER } = ERROR_CODES.OUT_OF_ORDER_SEQUENCE_NUMBER;
const { code: UNKNOWN_PRODUCER } = ERROR_CODES.UNKNOWN_PRODUCER_ID;
const { code: INVALID_EPOCH } = ERROR_CODES.INVALID_PRODUCER_EPOCH;
const { code: TOO_LARGE } = ERROR_CODES.MESSAGE_TOO_LARGE;
const { code: LIST_TOO_LARGE } = ERROR_CODES.RECORD_LIST_TOO_LARGE;

/** Follows Apache Kafka's Java producer (TransactionManager.canRetry, Sender.completeBatch; KIP-360). */
export function actionFor(code: number, batch: BatchContext): ErrorAction {
  switch (code) {
    case 0:
    case DUPLICATE:
      return 'written';
    case TOO_LARGE:
    case LIST_TOO_LARGE:
      return batch.recordCount > 1 ? 'split' : 'fail';
    case DENIED:
      // Trunkline's broker may deny only some records of a batch. Splitting the batch lets it accept the others. That
      // is pointless in a transaction, which one denied record aborts.
      return batch.namesRecords === true && batch.recordCount > 1 && !batch.isTransactional ? 'split' : 'fail';
    case OUT_OF_ORDER:
      if (!batch.isIdempotent) return 'fail';
      if (batch.isExplained) return 'retry';
      return batch.isTransactional ? 'fail' : 'bumpEpoch';
    case UNKNOWN_PRODUCER:
      return unknownProducer(batch);
    case INVALID_EPOCH:
      if (!batch.isIdempotent || batch.isTransactional) return 'fail';
      return batch.isExplained ? 'retry' : 'bumpEpoch';
    default:
      return isRetriable(code) ? 'retry' : 'fail';
  }
}

/** The log has lost the producer's state, usually because all of its records there were deleted. */
function unknownProducer(batch: BatchContext): ErrorAction {
  if (!batch.isIdempotent) return 'fail';
  if (batch.logStartOffset < 0 || batch.isExplained) return 'retry';
  if (!batch.isTransactional) return 'bumpEpoch';
  return batch.lastAckedOffset <= batch.logStartOffset ? 'restart' : 'fail';
}

/** After these codes, neither this batch nor any later sequence has been written. */
export function rejectsSequence(code: number): boolean {
  return code === OUT_OF_ORDER || code === UNKNOWN_PRODUCER || code === INVALID_EPOCH;
}

/**
 * After these codes the batch may still have been written. A leader that loses its partition, disk or topic fails every
 * request that is waiting for replication, but those batches are in its log and are committed if it leads again.
 */
export function mayBeWritten(code: number): boolean {
  return MAYBE_WRITTEN.has(code);
}

const MAYBE_WRITTEN = new Set<number>([
  ERROR_CODES.REQUEST_TIMED_OUT.code,
  ERROR_CODES.NOT_ENOUGH_REPLICAS_AFTER_APPEND.code,
  ERROR_CODES.NOT_LEADER_OR_FOLLOWER.code,
  ERROR_CODES.KAFKA_STORAGE_ERROR.code,
  ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION.code,
  ERROR_CODES.UNKNOWN_SERVER_ERROR.code,
]);

/** After these codes the leader may have changed. */
export function invalidatesLeader(code: number): boolean {
  return STALE_LEADER_CODES.has(code);
}

const STALE_LEADER_CODES = new Set<number>([
  ERROR_CODES.NOT_LEADER_OR_FOLLOWER.code,
  ERROR_CODES.LEADER_NOT_AVAILABLE.code,
  ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION.code,
  ERROR_CODES.UNKNOWN_TOPIC_ID.code,
  ERROR_CODES.INCONSISTENT_TOPIC_ID.code,
  ERROR_CODES.FENCED_LEADER_EPOCH.code,
  ERROR_CODES.UNKNOWN_LEADER_EPOCH.code,
  ERROR_CODES.KAFKA_STORAGE_ERROR.code,
  ERROR_CODES.REPLICA_NOT_AVAILABLE.code,
]);
