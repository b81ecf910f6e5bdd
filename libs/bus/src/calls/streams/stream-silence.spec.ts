import { beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { VirtualClock, nodeRandom } from '@trunkline/platform';
import { Bus } from '../../bus.js';
import { text } from '../../core/contracts/codec.js';
import { call } from '../../core/contracts/contract.js';
import type { OutgoingMessage } from '../../core/engine.js';

const Rows = call.stream('rows', { request: text(), item: text(), timeoutMs: 60_000, partitions: 1 });

/** An engine that can simulate a crash of its process by never publishing again. */
class CrashableEngine extends MemoryEngine {
  hasCrashed = false;

  override publish(messages: readonly OutgoingMessage[]): Promise<void> {
    return this.hasCrashed ? new Promise(() => {}) : super.publish(messages);
  }
}

let clock: VirtualClock;
let store: MemoryStore;
let engine: CrashableEngine;
let rows: AsyncIterableIterator<string>;

/** Opens a stream that yields one row, and another after `delayMs`. */
async function openStream(delayMs: number): Promise<void> {
  const back = new Bus({ service: 'back', engine, clock, random: nodeRandom });
  back.respondStream(Rows, async function* () {
    yield 'first';
    await new Promise<void>((resolve) => clock.after(delayMs, resolve));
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
  engine = new CrashableEngine({ store, clock });
});

it('a live responder may take longer than streamSilenceMs for its next item', async () => {
  await openStream(50_000);
  const second = rows.next();
  await clock.pass(50_100);
  expect(await second).toEqual({ done: false, value: 'second' });
});

it('a stream fails shortly after its responder crashes', async () => {
  await openStream(50_000);
  engine.hasCrashed = true;
  const second = rows.next();
  const broken = expect(second).rejects.toMatchObject({ code: 'STREAM_BROKEN', retriable: true });
  await clock.pass(13_000);
  await broken;
  expect(await rows.next()).toEqual({ done: true, value: undefined });
});
