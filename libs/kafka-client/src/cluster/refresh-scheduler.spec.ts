import { beforeEach, describe, expect, it } from '@jest/globals';
import { RefreshScheduler } from './refresh-scheduler.js';

const TIMES = { retryBackoffMs: 100, retryBackoffMaxMs: 1_000, metadataMaxAgeMs: 60_000 };
let machine: RefreshScheduler;

beforeEach(() => {
  machine = new RefreshScheduler(TIMES);
});

/** Sends a request at `nowMs`, completes it immediately and returns its topics. */
function round(nowMs: number): readonly string[] | undefined {
  const request = machine.next(nowMs);
  if (request !== undefined) machine.onResponse(nowMs);
  return request?.topics;
}

describe('RefreshScheduler', () => {
  it('requests nothing unless a refresh is needed', () => {
    expect(machine.dueAtMs()).toBe(Infinity);
    expect(round(1_000_000)).toBeUndefined();
  });

  it('coalesces several refreshes into one immediate request', () => {
    machine.request(['a']);
    machine.request(['b', 'a']);
    machine.request([]);
    expect(round(0)).toEqual(['a', 'b']);
    expect(round(10_000)).toBeUndefined();
  });

  it('keeps one request in flight and sends later refreshes after it', () => {
    machine.request(['a']);
    expect(machine.next(0)?.topics).toEqual(['a']);
    machine.request(['b']);
    expect(machine.next(50)).toBeUndefined();
    machine.onResponse(60);
    expect(round(60)).toEqual(['b']);
  });

  it('backs off before requesting the same topic again', () => {
    machine.request(['a']);
    round(0);
    machine.request(['a']);
    expect(machine.dueAtMs()).toBe(100);
    expect(round(99)).toBeUndefined();
    expect(round(100)).toEqual(['a']);
  });

  it('requests a new topic without backoff', () => {
    machine.request(['a']);
    round(0);
    machine.request(['b']);
    expect(round(1)).toEqual(['b']);
  });

  it('increases the backoff under repeated refreshes and resets it after a quiet period', () => {
    machine.request(['a']);
    round(0);
    const requestTimes: number[] = [];
    for (let nowMs = 0; nowMs < 5_000; nowMs += 10) {
      machine.request(['a']);
      if (round(nowMs) !== undefined) requestTimes.push(nowMs);
    }
    expect(requestTimes).toEqual([100, 300, 700, 1_500, 2_500, 3_500, 4_500]);
    machine.request(['a']);
    round(100_000);
    machine.request(['a']);
    expect(machine.dueAtMs()).toBe(100_100);
  });

  it('does not let the backoff of a missing topic delay another topic', () => {
    for (let nowMs = 0; nowMs <= 4_000; nowMs += 10) {
      machine.request(['a']);
      round(nowMs);
    }
    expect(machine.dueAtMs()).toBe(4_500);
    const requestTimes: number[] = [];
    for (let nowMs = 4_010; nowMs < 4_400; nowMs += 10) {
      machine.request(['a']);
      machine.request(['b']);
      if (round(nowMs) !== undefined) requestTimes.push(nowMs);
    }
    expect(requestTimes).toEqual([4_010, 4_110, 4_310]);
  });

  it('backs off between refreshes of the broker list', () => {
    machine.request(['a']);
    round(0);
    machine.request([]);
    expect(machine.dueAtMs()).toBe(100);
    expect(round(100)).toEqual([]);
    machine.request([]);
    expect(machine.dueAtMs()).toBe(300);
  });

  it('retries a failed request after the given delay', () => {
    machine.request(['a']);
    const request = machine.next(0)!;
    machine.failed(10, request.topics, 300);
    expect(machine.dueAtMs()).toBe(310);
    machine.request(['b']);
    expect(machine.dueAtMs()).toBe(310);
    expect(round(310)).toEqual(['a', 'b']);
  });

  it('refreshes watched topics when they expire', () => {
    machine.watch('a');
    machine.request(['a']);
    round(0);
    expect(machine.dueAtMs()).toBe(60_000);
    expect(round(60_000)).toEqual(['a']);
  });

  it('counts the watchers of a topic', () => {
    machine.watch('a');
    machine.watch('a');
    machine.release('a');
    expect(machine.isWatched('a')).toBe(true);
    machine.release('a');
    expect(machine.isWatched('a')).toBe(false);
  });

  it('does not refresh periodically without watchers', () => {
    machine.request(['a']);
    round(0);
    expect(machine.dueAtMs()).toBe(Infinity);
  });

  it('includes watched topics in every request', () => {
    machine.watch('a');
    machine.request(['b']);
    expect(round(0)).toEqual(['b', 'a']);
  });
});
