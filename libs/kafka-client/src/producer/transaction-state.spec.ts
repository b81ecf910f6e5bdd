import { describe, expect, it } from '@jest/globals';
import { errorCode } from '@trunkline/kafka-protocol';
import { KafkaError } from '../error.js';
import {
  type TransactionCall,
  type TransactionPhase,
  TransactionState,
  coordinatorError,
} from './transaction-state.js';

const CALLS: readonly TransactionCall[] = [
  'initTransactions',
  'beginTransaction',
  'send',
  'sendOffsetsToTransaction',
  'commitTransaction',
  'abortTransaction',
];

function at(phase: TransactionPhase): TransactionState {
  const state = new TransactionState('x');
  state.phase = phase;
  return state;
}

describe('a transactional producer', () => {
  it.each<readonly [TransactionPhase, readonly TransactionCall[]]>([
    ['new', ['initTransactions']],
    ['initializing', []],
    ['ready', ['beginTransaction']],
    ['open', ['send', 'sendOffsetsToTransaction', 'commitTransaction', 'abortTransaction']],
    ['committing', []],
    ['aborting', []],
    ['abortable', ['abortTransaction']],
    ['fatal', []],
  ])('that is %s allows %j', (phase, allowed) => {
    expect(CALLS.filter((call) => at(phase).errorFor(call) === undefined)).toEqual(allowed);
  });

  it('must repeat the same commit or abort if its outcome is unknown', () => {
    const state = at('unsettled');
    state.commits = true;
    expect(CALLS.filter((call) => state.errorFor(call) === undefined)).toEqual(['commitTransaction']);
    state.commits = false;
    expect(CALLS.filter((call) => state.errorFor(call) === undefined)).toEqual(['abortTransaction']);
  });

  it('can only abort after a failure, and reports the cause', () => {
    const state = at('open');
    expect(state.failed(new KafkaError('TOPIC_AUTHORIZATION_FAILED', 'no'))).toBe(false);
    expect(state.phase).toBe('abortable');
    expect(state.errorFor('commitTransaction')?.message).toBe(
      '[TOPIC_AUTHORIZATION_FAILED] transactional id x: commitTransaction: the transaction has failed: no; call abortTransaction()',
    );
  });

  it('does not report a failure as retriable if it requires an abort', () => {
    const state = at('open');
    state.failed(new KafkaError('TIMED_OUT', 'too late'));
    expect(state.errorFor('send')).toMatchObject({ code: 'TRANSACTION_ABORTABLE', retriable: false });
  });

  it.each(['PRODUCER_FENCED', 'INVALID_PRODUCER_ID_MAPPING', 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'] as const)(
    'is unusable after %s',
    (code) => {
      const state = at('open');
      expect(state.failed(new KafkaError(code, 'no'))).toBe(true);
      expect(state.errorFor('abortTransaction')?.code).toBe(code);
      expect(state.errorFor('beginTransaction')?.message).toContain('close it and create a new one');
    },
  );

  it('keeps the first failure as the cause', () => {
    const state = at('open');
    state.failed(new KafkaError('INVALID_RECORD', 'first'));
    state.failed(new KafkaError('TIMED_OUT', 'second'));
    expect(state.cause?.detail).toBe('first');
  });

  it('is ready again after a transaction ends', () => {
    const state = at('aborting');
    state.isStarted = true;
    state.ended();
    expect([state.phase, state.isStarted]).toEqual(['ready', false]);
  });

  it('reports a stale epoch as PRODUCER_FENCED, whichever code the coordinator uses', () => {
    expect(coordinatorError(errorCode('INVALID_PRODUCER_EPOCH'), 'x')?.code).toBe('PRODUCER_FENCED');
    expect(coordinatorError(errorCode('PRODUCER_FENCED'), 'x')?.code).toBe('PRODUCER_FENCED');
    expect(coordinatorError(errorCode('CONCURRENT_TRANSACTIONS'), 'x')?.retriable).toBe(true);
    expect(coordinatorError(0, 'x')).toBeUndefined();
  });
});
