import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { z } from 'zod';
import type { Bus } from '../../bus.js';
import type { BusOptions } from '../../core/options/bus-options.js';
import { schema } from '../../core/contracts/codec.js';
import { call, queue, topic } from '../../core/contracts/contract.js';

let harness: BusWorld;
beforeEach(() => void (harness = new BusWorld()));
afterEach(() => harness.close());

const validating = (options: Partial<BusOptions> = {}): Bus =>
  harness.bus('shop', { validateOnSend: true, ...options });
const invalid = (channel: string) => ({
  code: 'INVALID_PAYLOAD',
  message: expect.stringContaining(`${channel}: n: `),
  details: [{ path: 'n', message: expect.any(String) }],
});
const good = { n: 1 };
const bad = { n: -1 };

describe.each([
  ['a synchronous', schema(z.object({ n: z.number().positive() }))],
  ['an asynchronous', schema(z.object({ n: z.number().refine(async (n) => n > 0) }))],
])('%s schema', (_, codec) => {
  const Events = topic('events', codec);
  const Jobs = queue('jobs', codec, { partitions: 1 });
  const One = call('one', { request: codec, reply: codec });
  const All = call('all', { request: codec, reply: codec, broadcast: true });
  const Many = call.stream('many', { request: codec, item: codec });
  const Sum = call.upload('sum', { request: codec, part: codec, reply: codec });

  it('is not checked on send by default', async () => {
    const bus = harness.bus();
    await bus.start();
    await expect(bus.publish(Events, bad)).resolves.toBeUndefined();
  });

  it('rejects an invalid payload in every send method', async () => {
    const bus = validating();
    await bus.start();
    await expect(bus.publish(Events, bad)).rejects.toMatchObject(invalid('events'));
    await expect(bus.enqueue(Jobs, bad, { delayMs: 1_000 })).rejects.toMatchObject(invalid('jobs'));
    await expect(bus.prepared.create(Jobs, bad)).rejects.toMatchObject(invalid('jobs'));
    await expect(bus.request(One, bad)).rejects.toMatchObject(invalid('one'));
    await expect(bus.gather(All, bad)).rejects.toMatchObject(invalid('all'));
    await expect(bus.requestStream(Many, bad).next()).rejects.toMatchObject(invalid('many'));
    await expect(bus.upload(Sum, bad, [good])).rejects.toMatchObject(invalid('sum'));
    expect(bus.health()).toMatchObject({ pendingRequests: 0, openStreams: 0 });
  });

  it('fails only the invalid send of a batch', async () => {
    const bus = validating();
    const seen: number[] = [];
    const worker = bus.work(Jobs, ({ n }) => void seen.push(n));
    await bus.start();
    const results = await Promise.allSettled([1, -1, 2].map((n) => bus.enqueue(Jobs, { n }, { key: 'k' })));
    await harness.pass(10);
    expect(results.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled']);
    expect(seen).toEqual([1, 2]);
    expect(worker.health().deadLettered).toBe(0);
  });

  it('checks replies, stream items and upload parts at their sender', async () => {
    const bus = validating();
    bus.respond(One, ({ n }) => ({ n: n - 1 }));
    bus.respondStream(Many, () => [good, bad]);
    bus.respondUpload(Sum, async (_request, { parts }) => {
      let n = 0;
      for await (const part of parts) n += part.n;
      return { n };
    });
    await bus.start();
    const remote = { remote: { code: 'INVALID_PAYLOAD', details: [{ path: 'n' }] } };
    expect(await bus.request(One, { n: 2 })).toEqual(good);
    await expect(bus.request(One, good)).rejects.toMatchObject(remote);
    const items = bus.requestStream(Many, good);
    expect((await items.next()).value).toEqual(good);
    await expect(items.next()).rejects.toMatchObject(remote);
    expect(await bus.upload(Sum, good, [good, good])).toEqual({ n: 2 });
    await expect(bus.upload(Sum, good, [good, bad])).rejects.toMatchObject(invalid('sum'));
    await expect(bus.upload(Sum, good, [])).rejects.toMatchObject(remote);
  });
});

describe('a slow validator', () => {
  const sleep = (ms: number) => new Promise<void>((resolve) => harness.clock.after(ms, resolve));
  /** Validation of `n` takes `|n|` ms. */
  const codec = schema(z.object({ n: z.number().refine((n) => sleep(Math.abs(n)).then(() => n > 0)) }));
  const Events = topic('events', codec, { partitions: 1, tombstones: true });

  async function started(options?: Partial<BusOptions>): Promise<Bus> {
    const bus = validating(options);
    bus.declare([Events]);
    await bus.start();
    return bus;
  }

  async function stored(): Promise<unknown[]> {
    const reader = harness.bus('reader');
    await reader.start();
    const values = [];
    const Plain = topic('events', schema(z.object({ n: z.number() })), { tombstones: true });
    for await (const { payload } of reader.history(Plain)) values.push(payload?.n ?? null);
    return values;
  }

  it('keeps the order of a key, tombstones included, and does not hold up other keys', async () => {
    const bus = await started();
    const sent = Promise.allSettled([
      bus.publish(Events, { n: 50 }, { key: 'a' }),
      bus.publish(Events, { n: -5 }, { key: 'a' }),
      bus.publish(Events, { n: 10 }, { key: new TextEncoder().encode('a') }),
      bus.publish(Events, null, { key: 'a' }),
      bus.publish(Events, { n: 1 }, { key: 'b' }),
    ]);
    await harness.pass(100);
    await sent;
    expect(await stored()).toEqual([1, 50, 10, null]);
  });

  it('sends the payload as it was when it was given', async () => {
    const bus = await started();
    const payload = { n: 5 };
    const sent = bus.publish(Events, payload);
    payload.n = -1;
    await harness.pass(10);
    await sent;
    expect(await stored()).toEqual([5]);
  });

  it('is waited for when the bus closes', async () => {
    const bus = await started();
    const done = Promise.all([bus.publish(Events, { n: 50 }), bus.close()]);
    await harness.pass(100);
    await done;
    expect(await stored()).toEqual([50]);
  });

  it('is bounded in time and in the number of waiting sends', async () => {
    const bus = await started({ limits: { validationTimeoutMs: 20, maxPendingSends: 2 } });
    const sent = Promise.allSettled([50, 1, 2].map((n) => bus.publish(Events, { n })));
    await harness.pass(100);
    expect(await sent).toMatchObject([
      { reason: { code: 'TIMED_OUT' } },
      { status: 'fulfilled' },
      { reason: { code: 'OVERLOADED' } },
    ]);
    expect(await stored()).toEqual([1]);
  });
});

it('rejects an option that is not a boolean', () => {
  expect(() => validating({ validateOnSend: 'false' as never })).toThrow('validateOnSend must be true or false');
});
