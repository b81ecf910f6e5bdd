import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { BusWorld } from '@trunkline/test-support';
import { json } from '../../core/contracts/codec.js';
import { topic } from '../../core/contracts/contract.js';
import { type ErrorCode, TrunklineError } from '../../core/errors/error.js';

// These are the results of 0.4.0. Programs depend on them, so a change to the lifecycle must keep them.

const Events = topic('events', json<number>());
const SLOW_MS = 2_000;
const SETTLE_MS = 120_000;

type Step = 'start' | 'ensure' | 'group';
interface Faults {
  readonly slow?: Step;
  readonly failing?: Step;
  readonly code?: ErrorCode;
}

let harness: BusWorld;
beforeEach(() => void (harness = new BusWorld()));
afterEach(() => harness.close());

const sleep = (ms: number) => new Promise<void>((resolve) => harness.clock.after(ms, resolve));

class FaultyEngine extends MemoryEngine {
  constructor(private readonly faults: Faults) {
    super({ store: harness.store, clock: harness.clock });
    Object.assign(this.capabilities, { retriableStart: true });
  }

  override async start() {
    await this.#step('start');
    await super.start();
  }

  override async ensure(...given: Parameters<MemoryEngine['ensure']>) {
    await this.#step('ensure');
    await super.ensure(...given);
  }

  override async subscribe(...given: Parameters<MemoryEngine['subscribe']>) {
    await this.#step(given[0].mode.kind);
    return await super.subscribe(...given);
  }

  async #step(name: string): Promise<void> {
    if (name === this.faults.slow) await sleep(SLOW_MS);
    if (name === this.faults.failing) throw new TrunklineError(this.faults.code!, `${name} failed`);
  }
}

function create(connectInBackground: boolean, faults: Faults = {}) {
  const bus = harness.bus('shop', { engine: new FaultyEngine(faults), connectInBackground });
  const handler = bus.subscribe(Events, () => sleep(SLOW_MS));
  const results: Record<string, string> = {};
  /** Tracks the calls, and lets time pass. Returns the bus's state, and the result of every call so far. */
  const after = async (ms: number, calls: Record<string, Promise<void>> = {}) => {
    for (const [name, promise] of Object.entries(calls)) {
      results[name] = 'pending';
      promise.then(
        () => (results[name] = 'resolved'),
        (error: TrunklineError) => (results[name] = error.code),
      );
    }
    await harness.pass(ms);
    return { state: bus.health().state, ...results };
  };
  return { bus, handler, after };
}

const STEPS = ['start', 'ensure', 'group'] as const;
const RETRIED = STEPS.flatMap((step): [Step, ErrorCode][] => [
  [step, 'ENGINE_UNAVAILABLE'],
  [step, 'ENGINE_REFUSED'],
]);

describe.each([
  ['close', false],
  ['close', true],
  ['drain', false],
  ['drain', true],
] as const)('start(), ready() and %s(), with connectInBackground: %s', (stop, inBackground) => {
  it('on a new bus', async () => {
    const { bus, handler, after } = create(inBackground);
    expect(await after(SETTLE_MS, { ready: handler.ready() })).toEqual({ state: 'new', ready: 'pending' });
    expect(await after(1, { stop: bus[stop]() })).toEqual({ state: 'closed', ready: 'CLOSED', stop: 'resolved' });
    expect(await after(1, { start: bus.start() })).toMatchObject({ state: 'closed', start: 'CLOSED' });
  });

  it.each(STEPS)('on a bus whose step "%s" is slow', async (slow) => {
    const { bus, handler, after } = create(inBackground, { slow });
    const calls = { start: bus.start(), again: bus.start(), ready: handler.ready() };
    const start = inBackground ? 'resolved' : 'pending';
    expect(await after(1, calls)).toEqual({ state: 'starting', start, again: start, ready: 'pending' });
    expect(await after(SETTLE_MS)).toEqual({
      state: 'running',
      start: 'resolved',
      again: 'resolved',
      ready: 'resolved',
    });
  });

  it.each(STEPS)('on a start that is interrupted in the step "%s"', async (slow) => {
    const { bus, handler, after } = create(inBackground, { slow });
    await after(1, { start: bus.start(), ready: handler.ready() });
    expect(await after(SETTLE_MS, { stop: bus[stop]() })).toEqual({
      state: 'closed',
      start: 'resolved',
      ready: inBackground ? 'CLOSED' : 'resolved',
      stop: 'resolved',
    });
  });

  it('on a start that is interrupted in the same tick', async () => {
    const { bus, after } = create(inBackground);
    const calls = { start: bus.start(), stop: bus[stop]() };
    expect(await after(SETTLE_MS, calls)).toEqual({ state: 'closed', start: 'resolved', stop: 'resolved' });
  });

  it.each(STEPS)('on a bus whose step "%s" fails permanently', async (failing) => {
    const { bus, handler, after } = create(inBackground, { failing, code: 'UNSUPPORTED' });
    const failed = { state: 'failed', start: inBackground ? 'resolved' : 'UNSUPPORTED' };
    expect(await after(1, { start: bus.start() })).toEqual(failed);
    expect(await after(1, { start: bus.start(), ready: handler.ready() })).toEqual({
      ...failed,
      // In the other cases it never settles in 0.4.0, which need not be kept.
      ready: inBackground || failing === 'group' ? 'UNSUPPORTED' : expect.not.stringMatching('resolved'),
    });
    expect(await after(SETTLE_MS, { stop: bus[stop]() })).toMatchObject({ state: 'closed', stop: 'resolved' });
  });

  it.each(RETRIED)('on a bus whose step "%s" keeps failing with %s', async (failing, code) => {
    const { bus, after } = create(inBackground, { failing, code });
    expect(await after(SETTLE_MS, { start: bus.start() })).toEqual(
      inBackground ? { state: 'starting', start: 'resolved' } : { state: 'failed', start: code },
    );
    expect(await after(SETTLE_MS, { stop: bus[stop]() })).toMatchObject({ state: 'closed', stop: 'resolved' });
  });

  it('on a running bus, whose handler is running', async () => {
    const { bus, handler, after } = create(inBackground);
    await after(1, { start: bus.start() });
    const calls = { start: bus.start(), ready: handler.ready(), send: bus.publish(Events, 1) };
    expect(await after(1, calls)).toEqual({ state: 'running', start: 'resolved', ready: 'resolved', send: 'resolved' });
    expect(await after(SLOW_MS - 10, { stop: bus[stop]() })).toMatchObject(
      stop === 'drain' ? { state: 'draining', stop: 'pending' } : { state: 'closed', stop: 'resolved' },
    );
    expect(await after(20)).toMatchObject({ state: 'closed', stop: 'resolved' });
  });

  it('on a draining bus', async () => {
    const { bus, handler, after } = create(inBackground);
    await after(1, { start: bus.start(), send: bus.publish(Events, 1) });
    const calls = { first: bus.drain(), start: bus.start(), ready: handler.ready() };
    expect(await after(1, calls)).toMatchObject({ state: 'draining', start: 'resolved', ready: 'resolved' });
    const result = stop === 'close' ? 'resolved' : 'pending';
    expect(await after(SLOW_MS - 10, { stop: bus[stop]() })).toMatchObject({ first: result, stop: result });
    expect(await after(20)).toMatchObject({ state: 'closed', first: 'resolved', stop: 'resolved' });
  });

  it('on a closed bus', async () => {
    const { bus, handler, after } = create(inBackground);
    await after(1, { start: bus.start() });
    await after(1, { stop: bus.close() });
    const calls = { start: bus.start(), ready: handler.ready(), stop: bus[stop]() };
    expect(await after(1, calls)).toEqual({ state: 'closed', start: 'resolved', ready: 'resolved', stop: 'resolved' });
  });
});
