import { describe, expect, it } from '@jest/globals';
import { type ErrorName, errorCode } from '@trunkline/kafka-protocol';
import { type BatchContext, type ErrorAction, invalidatesLeader, mayBeWritten, actionFor } from './error-action.js';

const plain: BatchContext = {
  recordCount: 3,
  isIdempotent: true,
  isTransactional: false,
  isExplained: false,
  lastAckedOffset: 10,
  logStartOffset: -1,
};

type Row = readonly [name: ErrorName, action: ErrorAction, context?: Partial<BatchContext>];

const ROWS: readonly Row[] = [
  ['NONE', 'written'],
  ['DUPLICATE_SEQUENCE_NUMBER', 'written'],
  ['MESSAGE_TOO_LARGE', 'split'],
  ['MESSAGE_TOO_LARGE', 'fail', { recordCount: 1 }],
  ['RECORD_LIST_TOO_LARGE', 'split'],
  ['NOT_LEADER_OR_FOLLOWER', 'retry'],
  ['NOT_ENOUGH_REPLICAS', 'retry'],
  ['NOT_ENOUGH_REPLICAS_AFTER_APPEND', 'retry'],
  ['REQUEST_TIMED_OUT', 'retry'],
  ['UNKNOWN_TOPIC_OR_PARTITION', 'retry'],
  ['UNKNOWN_TOPIC_ID', 'retry'],
  ['CORRUPT_MESSAGE', 'retry'],
  ['CONCURRENT_TRANSACTIONS', 'retry', { isTransactional: true }],
  ['TOPIC_AUTHORIZATION_FAILED', 'fail'],
  ['INVALID_RECORD', 'fail'],
  ['UNSUPPORTED_COMPRESSION_TYPE', 'fail'],
  ['OUT_OF_ORDER_SEQUENCE_NUMBER', 'bumpEpoch'],
  ['OUT_OF_ORDER_SEQUENCE_NUMBER', 'retry', { isExplained: true }],
  ['OUT_OF_ORDER_SEQUENCE_NUMBER', 'fail', { isTransactional: true }],
  ['OUT_OF_ORDER_SEQUENCE_NUMBER', 'retry', { isTransactional: true, isExplained: true }],
  ['OUT_OF_ORDER_SEQUENCE_NUMBER', 'fail', { isIdempotent: false }],
  ['UNKNOWN_PRODUCER_ID', 'retry'],
  ['UNKNOWN_PRODUCER_ID', 'bumpEpoch', { logStartOffset: 5 }],
  ['UNKNOWN_PRODUCER_ID', 'retry', { logStartOffset: 5, isExplained: true }],
  ['UNKNOWN_PRODUCER_ID', 'restart', { logStartOffset: 10, isTransactional: true }],
  ['UNKNOWN_PRODUCER_ID', 'fail', { logStartOffset: 9, isTransactional: true }],
  ['INVALID_PRODUCER_EPOCH', 'bumpEpoch'],
  ['INVALID_PRODUCER_EPOCH', 'fail', { isTransactional: true }],
  ['TRANSACTION_ABORTABLE', 'fail', { isTransactional: true }],
  ['PRODUCER_FENCED', 'fail', { isTransactional: true }],
];

describe("a batch's error code", () => {
  it.each(ROWS.map(([name, action, given = {}]) => [name, action, given] as const))(
    '%s means %s %j',
    (name, action, context) => {
      expect(actionFor(errorCode(name), { ...plain, ...context })).toBe(action);
    },
  );

  it('leaves the outcome unknown if a log may hold the batch', () => {
    const open = ROWS.map(([name]) => name).filter((name) => mayBeWritten(errorCode(name)));
    expect(open).toEqual([
      'NOT_LEADER_OR_FOLLOWER',
      'NOT_ENOUGH_REPLICAS_AFTER_APPEND',
      'REQUEST_TIMED_OUT',
      'UNKNOWN_TOPIC_OR_PARTITION',
    ]);
  });

  it('invalidates the leader if it concerns leadership or the topic', () => {
    expect(invalidatesLeader(errorCode('NOT_LEADER_OR_FOLLOWER'))).toBe(true);
    expect(invalidatesLeader(errorCode('UNKNOWN_TOPIC_ID'))).toBe(true);
    expect(invalidatesLeader(errorCode('NOT_ENOUGH_REPLICAS'))).toBe(false);
  });
});
