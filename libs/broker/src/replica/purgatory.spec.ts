import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@trunkline/test-support';
import { Purgatory, DelayedRequest } from './purgatory.js';

function connection(connectionId: number) {
  const closer = new AbortController();
  return { connectionId, closed: closer.signal, end: () => closer.abort() };
}

class Recorded extends DelayedRequest {
  constructor(
    private readonly name: string,
    private readonly seen: string[],
  ) {
    super();
  }

  expire(): void {
    this.seen.push(`${this.name} expired`);
  }

  abandon(): void {
    this.seen.push(`${this.name} abandoned`);
  }

  stop(): void {
    this.seen.push(`${this.name} stops`);
  }
}

function recorder() {
  const seen: string[] = [];
  return { seen, waiting: (name: string) => new Recorded(name, seen) };
}

describe('a delayed request', () => {
  it('expires once when its timeout passes', () => {
    const clock = new ManualClock();
    const delayed = new Purgatory(clock);
    const { seen, waiting } = recorder();
    const here = connection(1);
    delayed.enter(waiting('a'), 10, here);
    clock.advance(9);
    expect(seen).toEqual([]);
    clock.advance(1);
    here.end();
    expect(seen).toEqual(['a expired']);
    expect(delayed.waiting).toBe(0);
  });

  it('gets no callback after it has left', () => {
    const clock = new ManualClock();
    const delayed = new Purgatory(clock);
    const { seen, waiting } = recorder();
    const here = connection(1);
    const left = waiting('a');
    delayed.enter(left, 10, here);
    expect(left.leave()).toBe(true);
    expect(left.leave()).toBe(false);
    clock.advance(100);
    here.end();
    expect(seen).toEqual([]);
  });

  it('is abandoned when its connection closes, and others stay', () => {
    const clock = new ManualClock();
    const delayed = new Purgatory(clock);
    const { seen, waiting } = recorder();
    const [one, other] = [connection(1), connection(2)];
    delayed.enter(waiting('a'), 10, one);
    delayed.enter(waiting('b'), 10, one);
    delayed.enter(waiting('c'), 10, other);
    one.end();
    expect(seen).toEqual(['a abandoned', 'b abandoned']);
    expect(delayed.waiting).toBe(1);
    expect(delayed.enter(waiting('d'), 10, one)).toBe(false);
  });

  it('is rejected above the limit of its connection or of the broker', () => {
    const delayed = new Purgatory(new ManualClock(), { waitingMax: 3, waitingPerConnectionMax: 2 });
    const { waiting } = recorder();
    const [one, other] = [connection(1), connection(2)];
    const first = waiting('a');
    expect(delayed.enter(first, 10, one)).toBe(true);
    expect(delayed.enter(waiting('b'), 10, one)).toBe(true);
    expect(delayed.enter(waiting('c'), 10, one)).toBe(false);
    expect(delayed.enter(waiting('d'), 10, other)).toBe(true);
    expect(delayed.hasRoom(other)).toBe(false);
    first.leave();
    expect(delayed.hasRoom(other)).toBe(true);
    expect(delayed.hasRoom(one)).toBe(true);
  });

  it('is completed when the broker stops', () => {
    const clock = new ManualClock();
    const delayed = new Purgatory(clock);
    const { seen, waiting } = recorder();
    delayed.enter(waiting('a'), 10, connection(1));
    delayed.enter(waiting('b'), 10, connection(2));
    delayed.stop();
    expect(seen).toEqual(['a stops', 'b stops']);
    expect(delayed.enter(waiting('c'), 10, connection(3))).toBe(false);
    delayed.close();
    expect(seen.slice(4)).toEqual(['a expired', 'b expired']);
    clock.advance(100);
    expect(clock.pending).toBe(0);
  });
});
