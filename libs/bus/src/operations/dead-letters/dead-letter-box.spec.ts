import { afterEach, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { utf8 } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import { bytes } from '../../core/contracts/codec.js';
import { queue } from '../../core/contracts/contract.js';
import { PublishFailed } from '../../core/errors/engine-errors.js';
import type { OutgoingMessage } from '../../core/engine.js';
import { Reject, TrunklineError } from '../../core/errors/error.js';
import type { LimitOptions } from '../../core/options/limits.js';
import { readHistory } from '../../engine-kit/read-history.js';

const Job = queue('job', bytes());
const MARKERS = 'job.workers.redriven';

const harnesses: BusWorld[] = [];
afterEach(() => Promise.all(harnesses.splice(0).map((harness) => harness.close())));

/** A bus with a store of its own, in which each payload has become a dead letter. */
async function withDeadLetters(payloads: Uint8Array[], { limits = {} as LimitOptions, laterMs = 0 } = {}) {
  const harness = new BusWorld();
  harnesses.push(harness);
  const { store, clock } = harness;
  clock.advance(laterMs);
  const engine = new MemoryEngine({ store, clock });
  const bus = harness.bus('shop', { engine, limits });
  const worker = bus.work(Job, () => Promise.reject(new Reject('not now')));
  await bus.start();
  for (const payload of payloads) {
    await bus.enqueue(Job, payload);
    await harness.pass(10);
  }
  expect(worker.health().deadLettered).toBe(payloads.length);
  worker.pause();
  return { engine, clock, box: bus.deadLetters('job.workers') };
}

it('redrives more large dead letters than the send buffer holds', async () => {
  const payloads = Array.from({ length: 5 }, () => new Uint8Array(1_000_000));
  const { box } = await withDeadLetters(payloads, { limits: { maxPendingSendBytes: 3_000_000 } });
  expect(await box.redrive()).toMatchObject({ redriven: 5 });
});

it('changes no dead letter if an option that should limit the operation is unknown', async () => {
  const { box } = await withDeadLetters(['a', 'b'].map(utf8));
  await expect(box.redrive({ dryrun: true } as object)).rejects.toThrow('redrive has no option "dryrun"; use dryRun');
  await expect(box.discardAll({ dryRun: true } as object)).rejects.toThrow('discardAll has no option "dryRun"');
  expect(await box.redrive({ dryRun: true })).toMatchObject({ matched: 2 });
});

it('marks the dead letters that were sent, although another one of their batch failed', async () => {
  const { engine, box } = await withDeadLetters(['a', 'b', 'c'].map(utf8));
  const publish = engine.publish.bind(engine);
  engine.publish = async (messages) => {
    if (messages[0]!.channel === MARKERS) return await publish(messages);
    engine.publish = publish;
    await publish(messages.filter((_, index) => index !== 1));
    throw new PublishFailed(new Map([[1, new TrunklineError('ENGINE_UNAVAILABLE', 'no leader')]]));
  };
  await expect(box.redrive()).rejects.toThrow('no leader');
  expect(await box.redrive()).toMatchObject({ redriven: 1 });
});

it('retries or discards one dead letter, once, and leaves the others', async () => {
  const { engine, clock, box } = await withDeadLetters(['a', 'b', 'c'].map(utf8));
  await box.retry(1);
  await box.discard(0);
  await expect(box.retry(0)).rejects.toThrow('dead letter 0 was already discarded');
  await box.discard(1);
  await expect(box.retry(1)).rejects.toThrow('dead letter 1 was already redriven');
  await expect(box.retry(3)).rejects.toThrow('has no dead letter at offset 3');
  await expect(box.discard('2' as never)).rejects.toThrow('offset must be a non-negative integer');
  expect(await box.redrive()).toMatchObject({ redriven: 1 });
  const jobs: string[] = [];
  for await (const { value } of readHistory({ engine, clock }, 'job')) jobs.push(Buffer.from(value!).toString());
  expect(jobs.toSorted()).toEqual(['a', 'b', 'b', 'c', 'c']);
});

it.each(['1', -1, 1.5, Number.NaN])('rejects the limit %p instead of redriving everything', async (limit) => {
  const { box } = await withDeadLetters(['a', 'b'].map(utf8));
  await expect(box.redrive({ limit: limit as number })).rejects.toThrow('limit must be a non-negative integer');
});

it('does not apply a marker to a later dead letter that has the same offset', async () => {
  const before = await withDeadLetters([utf8('old')]);
  await before.box.redrive();
  const markers: OutgoingMessage[] = [];
  for await (const { value, headers } of readHistory(before, MARKERS)) {
    markers.push({ channel: MARKERS, value, headers: new Map(headers) });
  }
  expect(markers.filter(({ headers }) => headers.size > 0)).toHaveLength(1);
  // The dead-letter channel was re-created, and the markers have survived.
  const after = await withDeadLetters([utf8('new')], { laterMs: 60_000 });
  await after.engine.ensure([{ channel: MARKERS, partitions: 1 }]);
  await after.engine.publish(markers);
  expect(await after.box.redrive()).toMatchObject({ redriven: 1 });
  expect(await after.box.redrive()).toMatchObject({ redriven: 0 });
});

it('applies the markers of version 0.1.0, which hold only an offset', async () => {
  const { engine, box } = await withDeadLetters(['a', 'b'].map(utf8));
  await engine.ensure([{ channel: MARKERS, partitions: 1 }]);
  await engine.publish([{ channel: MARKERS, value: utf8('0'), headers: new Map() }]);
  expect(await box.redrive()).toMatchObject({ redriven: 1 });
});
