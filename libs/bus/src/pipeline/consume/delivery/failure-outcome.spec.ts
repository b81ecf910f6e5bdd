import { describe, expect, it } from '@jest/globals';
import { UnknownVersion } from '../../../core/contracts/message-version.js';
import { type ErrorCode, Reject, RetryLater, TrunklineError } from '../../../core/errors/error.js';
import { handlerTimedOut } from '../../../core/options/timeouts.js';
import { OutsideTransaction } from '../../send/transaction-check.js';
import { type CauseContext, type Failure, causeOf, decideOutcome } from './failure-outcome.js';

const coded = (code: ErrorCode) => new TrunklineError(code, 'detail');
const later = (cause?: unknown) => new RetryLater(700, 'later', { cause });
const used = (count: number, attempt = count + 1) => ({ delivery: { attempt, failures: { count, firstMs: 0 } } });
const retry = (usedAttempts: number, delayMs?: number) => ({ kind: 'retry', usedAttempts, delayMs, runsAlone: false });
const alone = (usedAttempts: number) => ({ ...retry(usedAttempts, 0), runsAlone: true });

const ERROR = new Error('failed');
const FULL = new TrunklineError('ENGINE_UNAVAILABLE', 'full', { details: { isServerFull: true } });
const [RELEASE, DEAD_LETTER] = [{ kind: 'release' }, { kind: 'dead-letter' }];

describe('decideOutcome, with three attempts,', () => {
  const postponed = { cause: 'postponed', reason: later() } as const;
  const outage = { cause: 'outage', reason: later(FULL) } as const;

  it.each<[string, Partial<Failure>, object]>([
    ['retries a first error after the backoff', {}, retry(1)],
    ['retries a second error', used(1), retry(2)],
    ['dead-letters the third error', used(2), DEAD_LETTER],
    ['counts failures, not deliveries', used(1, 50), retry(2)],
    ['dead-letters a permanent error immediately', { cause: 'permanent' }, DEAD_LETTER],
    ['releases an aborted last attempt', { cause: 'aborted', ...used(2) }, RELEASE],
    ['releases a last attempt whose lease is lost', { cause: 'lease-lost', ...used(2) }, RELEASE],
    ['postpones without using an attempt', { ...postponed, ...used(2) }, retry(2, 700)],
    ['postpones the 999th delivery', { ...postponed, ...used(0, 999) }, retry(0, 700)],
    ['dead-letters a postponed 1,000th delivery', { ...postponed, ...used(0, 1_000) }, DEAD_LETTER],
    ['postpones after an outage of over 1,000 deliveries', { ...postponed, ...used(0, 1_001) }, retry(0, 700)],
    ['waits out an outage of any length', { ...outage, ...used(2, 1_000) }, retry(2, 700)],
    ['waits for an unknown version', { ...outage, cause: 'unknown-version', ...used(2, 1_000) }, retry(2, 700)],
    ["uses no attempt for the breaker's retry", { breakerDelayMs: 90 }, retry(0, 90)],
    ['lets the breaker save a last attempt', { breakerDelayMs: 90, ...used(2) }, retry(2, 90)],
    ["retries a batch's error like any other", { sharesError: true }, retry(1)],
    ["runs a message alone after its batch's last error", { sharesError: true, ...used(2) }, alone(2)],
    ["runs a message alone after its batch's permanent error", { sharesError: true, cause: 'permanent' }, alone(0)],
    ['never runs a message again that has one attempt', { sharesError: true, maxAttempts: 1 }, DEAD_LETTER],
  ])('%s', (_, given, outcome) => {
    const first = { reason: ERROR, delivery: { attempt: 1 }, sharesError: false, breakerDelayMs: undefined };
    expect(decideOutcome({ cause: 'error', maxAttempts: 3, ...first, ...given })).toEqual(outcome);
  });
});

describe('causeOf', () => {
  const run = { aborted: undefined, isCutShort: false, isAbandoned: false, isPastDrain: false };
  const abortedBy = (code: ErrorCode, state = {}) => ({ run: { ...run, aborted: coded(code), ...state } });
  const pastDrain = abortedBy('CLOSED', { isPastDrain: true });

  it.each<[string, unknown, Partial<CauseContext>, string]>([
    ['an error', ERROR, {}, 'error'],
    ['a thrown string', 'failed', {}, 'error'],
    ["a handler's failed send", coded('ENGINE_UNAVAILABLE'), {}, 'error'],
    ['Reject', new Reject('no'), {}, 'permanent'],
    ['a class in retry.never', new RangeError('no'), { never: [RangeError] }, 'permanent'],
    ['another class', ERROR, { never: [RangeError] }, 'error'],
    ['an invalid payload', coded('INVALID_PAYLOAD'), {}, 'permanent'],
    ['a send outside the transaction', new OutsideTransaction('UNSUPPORTED', 'no'), {}, 'permanent'],
    ['a feature that an upgrade may add', coded('UNSUPPORTED'), {}, 'error'],
    ['a feature that a third-party broker lacks', coded('UNSUPPORTED'), { isThirdPartyBroker: true }, 'permanent'],
    ['RetryLater', later(ERROR), {}, 'postponed'],
    ['a full server', later(FULL), {}, 'outage'],
    ['an unavailable store', later(coded('STORE_UNAVAILABLE')), {}, 'outage'],
    ['an unknown version', later(new UnknownVersion('orders', 3, 2)), {}, 'unknown-version'],
    ['Reject in a run that noticed its abort', new Reject('no'), abortedBy('CLOSED', { isCutShort: true }), 'aborted'],
    ['an error of an abandoned run', ERROR, abortedBy('CLOSED', { isAbandoned: true }), 'aborted'],
    ['an error during the drain', ERROR, abortedBy('CLOSED'), 'error'],
    ['an error past the drain', ERROR, pastDrain, 'aborted'],
    ['Reject past the drain', new Reject('no'), pastDrain, 'permanent'],
    ['RetryLater past the drain', later(), pastDrain, 'postponed'],
    ["the handler's timeout past the drain", handlerTimedOut('slow'), pastDrain, 'error'],
    ['Reject after the loss of the partition', new Reject('no'), abortedBy('ABORTED'), 'aborted'],
    ['an error of a job that may still be leased', ERROR, { ...abortedBy('ABORTED'), canConfirmLease: true }, 'error'],
  ])('classifies %s', (_, reason, given, cause) => {
    const context = { run, never: undefined, isThirdPartyBroker: false, canConfirmLease: false, ...given };
    expect(causeOf(reason, context)).toBe(cause);
  });
});
