import { describe, expect, it } from '@jest/globals';
import { KafkaError, type KafkaErrorName } from '../../error.js';
import { TOPIC } from './keys.js';
import { RetryTracker, type RetryLimits } from './retry-tracker.js';

const NOT_CONTROLLER = 41;
const UNKNOWN_TOPIC = 3;
const INVALID_CONFIG = 40;

function tracker(keys: readonly string[], over: Partial<RetryLimits> = {}): RetryTracker<string, string> {
  return new RetryTracker<string, string>(TOPIC, keys, {
    deadlineMs: 1_000,
    backoffMs: 100,
    backoffMaxMs: 300,
    unknownTopicWaitMs: 0,
    retry: new Set<KafkaErrorName>(['NOT_CONTROLLER']),
    ...over,
  });
}

function codeOf(run: () => unknown): string {
  try {
    run();
    return 'no error';
  } catch (reason) {
    return (reason as KafkaError).code;
  }
}

describe('RetryTracker', () => {
  it('finishes when every item has a response', () => {
    const call = tracker(['a', 'b']);
    expect(call.startRound(0)).toEqual(['a', 'b']);
    call.complete('b', 0, null, () => 'B');
    call.complete('a', 0, null, () => 'A');
    expect(call.endRound(0, 0.5)).toEqual({ kind: 'done' });
    expect([...call.outcomes()].map(([key, { value }]) => [key, value])).toEqual([
      ['a', 'A'],
      ['b', 'B'],
    ]);
  });

  it('retries only the items with a retriable code', () => {
    const call = tracker(['a', 'b', 'c']);
    call.startRound(0);
    call.complete('a', NOT_CONTROLLER, null, () => 'A');
    call.complete('b', INVALID_CONFIG, 'no such config', () => 'B');
    call.complete('c', 0, null, () => 'C');
    expect(call.endRound(0, 0.5)).toEqual({ kind: 'retry', delayMs: 100 });
    expect(call.startRound(100)).toEqual(['a']);
    call.complete('a', 0, null, () => 'A');
    expect(call.endRound(100, 0.5)).toEqual({ kind: 'done' });
    expect(call.outcomes().failures.map(([key, { code }]) => [key, code])).toEqual([['b', 'INVALID_CONFIG']]);
  });

  it('backs off exponentially up to the limit, with 20% jitter', () => {
    const call = tracker(['a'], { deadlineMs: 100_000 });
    const delays = [0.5, 0.5, 0.5, 0, 1].map((jitter) => {
      call.startRound(0);
      call.complete('a', NOT_CONTROLLER, null, () => 'A');
      const step = call.endRound(0, jitter);
      return step.kind === 'retry' && step.delayMs;
    });
    expect(delays).toEqual([100, 200, 300, 240, 360]);
  });

  it("waits at least for the broker's throttle time", () => {
    const call = tracker(['a'], { deadlineMs: 100_000 });
    call.startRound(0);
    call.throttled(700);
    call.complete('a', NOT_CONTROLLER, null, () => 'A');
    expect(call.endRound(0, 0.5)).toEqual({ kind: 'retry', delayMs: 700 });
    call.startRound(700);
    call.complete('a', NOT_CONTROLLER, null, () => 'A');
    expect(call.endRound(700, 0.5)).toEqual({ kind: 'retry', delayMs: 200 });
  });

  it('finishes with the last error if the next round would start after the deadline', () => {
    const call = tracker(['a']);
    call.startRound(850);
    call.complete('a', NOT_CONTROLLER, null, () => 'A');
    expect(call.endRound(900, 0.5)).toEqual({ kind: 'done' });
    expect(call.outcomes().get('a')?.error?.code).toBe('NOT_CONTROLLER');
  });

  it("prefers a broker's error to a later timeout", () => {
    const call = tracker(['a']);
    call.startRound(0);
    call.complete('a', NOT_CONTROLLER, null, () => 'A');
    call.endRound(0, 0.5);
    call.startRound(100);
    call.fail(['a'], new KafkaError('TIMED_OUT', 'no response'));
    expect(call.endRound(1_000, 0.5)).toEqual({ kind: 'done' });
    expect(call.outcomes().get('a')?.error?.code).toBe('NOT_CONTROLLER');
  });

  it('prefers the first failure to the expired deadline', () => {
    const call = tracker(['a']);
    call.startRound(0);
    call.fail(['a'], new KafkaError('UNREACHABLE', 'connection refused'));
    call.endRound(0, 0.5);
    call.startRound(100);
    call.fail(['a'], new KafkaError('TIMED_OUT', 'the time of the call is over'));
    call.endRound(1_000, 0.5);
    expect(codeOf(() => call.outcomes())).toBe('UNREACHABLE');
  });

  it('fails the call if no item got a response', () => {
    const call = tracker(['a', 'b']);
    call.startRound(0);
    call.fail(['a', 'b'], new KafkaError('UNSUPPORTED_BROKER', 'too old'));
    expect(call.endRound(0, 0.5)).toEqual({ kind: 'done' });
    expect(codeOf(() => call.outcomes())).toBe('UNSUPPORTED_BROKER');
  });

  it('fails only the items without a response if others got one', () => {
    const call = tracker(['a', 'b']);
    call.startRound(0);
    call.fail(['a'], new KafkaError('UNSUPPORTED_BROKER', 'too old'));
    call.complete('b', 0, null, () => 'B');
    call.endRound(0, 0.5);
    expect(call.outcomes().value('b')).toBe('B');
    expect(call.outcomes().get('a')?.error?.code).toBe('UNSUPPORTED_BROKER');
  });

  it('reports an item that the broker omitted as PROTOCOL_VIOLATION', () => {
    const call = tracker(['a', 'b']);
    call.startRound(0);
    call.complete('a', 0, null, () => 'A');
    expect(call.endRound(0, 0.5)).toEqual({ kind: 'done' });
    expect(call.outcomes().get('b')?.error?.code).toBe('PROTOCOL_VIOLATION');
  });

  it('ignores unrequested and duplicate results', () => {
    const call = tracker(['a']);
    call.startRound(0);
    call.complete('stranger', 0, null, () => 'S');
    call.complete('a', 0, null, () => 'A');
    call.complete('a', INVALID_CONFIG, null, () => 'A again');
    expect(call.endRound(0, 0.5)).toEqual({ kind: 'done' });
    expect(call.outcomes().size).toBe(1);
    expect(call.outcomes().value('a')).toBe('A');
  });

  it('rejects a duplicate item', () => {
    expect(codeOf(() => tracker(['a', 'a']))).toBe('MISUSE');
  });

  it('does not retry an unknown topic by default', () => {
    const call = tracker(['a']);
    call.startRound(0);
    call.complete('a', UNKNOWN_TOPIC, null, () => 'A');
    expect(call.endRound(0, 0.5)).toEqual({ kind: 'done' });
  });

  it('retries an unknown topic for unknownTopicWaitMs', () => {
    const call = tracker(['a'], { unknownTopicWaitMs: 150 });
    call.startRound(0);
    call.complete('a', UNKNOWN_TOPIC, null, () => 'A');
    expect(call.endRound(0, 0.5)).toEqual({ kind: 'retry', delayMs: 100 });
    call.startRound(100);
    call.complete('a', UNKNOWN_TOPIC, null, () => 'A');
    expect(call.endRound(100, 0.5)).toEqual({ kind: 'done' });
    expect(call.outcomes().get('a')?.error?.code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  });

  it("turns an undecodable value into that item's error", () => {
    const call = tracker(['a', 'b']);
    call.startRound(0);
    call.complete('a', 0, null, () => {
      throw new KafkaError('PROTOCOL_VIOLATION', 'beyond 2^53 - 1');
    });
    call.complete('b', 0, null, () => 'B');
    call.endRound(0, 0.5);
    expect(call.outcomes().get('a')?.error?.code).toBe('PROTOCOL_VIOLATION');
    expect(call.outcomes().get('b')?.ok).toBe(true);
  });
});
