import { describe, expect, it } from '@jest/globals';
import { VirtualClock } from '@trunkline/platform';
import { Ticker } from './ticker.js';

const call = 'price';

function waitingFor(remainingMs: number) {
  const clock = new VirtualClock();
  let ticks = 0;
  const ticker = new Ticker(clock, () => (ticks += 1));
  ticker.sent({ kind: 'find', call, id: 'a', remainingMs });
  const ticksIn = (durationMs: number) => {
    ticks = 0;
    clock.advance(durationMs);
    return ticks;
  };
  return { ticker, ticksIn };
}

describe('Ticker', () => {
  it('ticks slowly while a request runs, and quickly while the router has timers', () => {
    const { ticker, ticksIn } = waitingFor(60_000);
    const running = ticksIn(1_000);
    ticker.setPace(true);
    expect({ running, queued: ticksIn(1_000) }).toEqual({ running: 5, queued: 40 });
  });

  it.each([
    ['answered', (ticker: Ticker) => ticker.received({ kind: 'reply', call, id: 'a', body: null })],
    ['refused', (ticker: Ticker) => ticker.received({ kind: 'refused', call, id: 'a', reason: 'lost' })],
    ['cancelled', (ticker: Ticker) => ticker.sent({ kind: 'cancel', call, id: 'a' })],
  ])('stops once the request is %s', (_, end) => {
    const { ticker, ticksIn } = waitingFor(60_000);
    end(ticker);
    expect(ticksIn(10_000)).toBe(0);
  });

  it('stops once the request has expired', () => {
    expect(waitingFor(500).ticksIn(10_000)).toBe(2);
  });
});
