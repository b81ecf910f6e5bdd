import { beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { VirtualClock, nodeRandom } from '@trunkline/platform';
import { Bus } from '../bus.js';
import { text } from '../core/codec.js';
import { call } from '../core/contract.js';
import type { OutgoingMessage } from '../core/engine.js';

const Rows = call.stream('rows', { request: text(), item: text(), timeoutMs: 60_000, partitions: 1 });

/** An engine whose process can be killed: nothing leaves it any more. */
class MortalEngine extends MemoryEngine {
  isDead = false;

  override publish(messages: readonly OutgoingMessage[]): Promise<void> {
    return this.isDead ? new Promise(() => {}) : super.publish(messages);
  }
}

let clock: VirtualClock;
let store: MemoryStore;
let engine: MortalEngine;
let rows: AsyncIterableIterator<string>;

/** A stream of one row, and of another one after `pauseMs`. */
async function begin(pauseMs: number): Promise<void> {
  const back = new Bus({ service: 'back', engine, clock, random: nodeRandom });
  back.respondStream(Rows, async function* () {
    yield 'first';
    await new Promise<void>((resolve) => clock.after(pauseMs, resolve));
    yield 'second';
  });
  const other = new MemoryEngine({ store, clock });
  const front = new Bus({ service: 'front', engine: other, clock, random: nodeRandom });
  const started = Promise.all([front.start(), back.start()]);
  await clock.pass(1_000);
  await started;
  rows = front.requestStream(Rows, 'all');
  const first = rows.next();
  await clock.pass(100);
  expect(await first).toEqual({ done: false, value: 'first' });
}

beforeEach(() => {
  clock = new VirtualClock();
  store = new MemoryStore();
  engine = new MortalEngine({ store, clock });
});

it('a responder may look for its next item longer than one that is gone may be silent', async () => {
  await begin(50_000);
  const second = rows.next();
  await clock.pass(50_100);
  expect(await second).toEqual({ done: false, value: 'second' });
});

it('a stream whose responder was killed breaks soon', async () => {
  await begin(50_000);
  engine.isDead = true;
  const second = rows.next();
  const broken = expect(second).rejects.toMatchObject({ code: 'STREAM_BROKEN', retriable: true });
  await clock.pass(13_000);
  await broken;
  expect(await rows.next()).toEqual({ done: true, value: undefined });
});
