import { describe, expect, it } from '@jest/globals';
import { CallFailed, RemoteError, bytes, call, json } from '@trunkline/bus';
import { type Kit, PATIENT, WAIT_MS, atLeast, rejection, ticks } from '../kit.js';
import { inStep } from '../clock.js';
import { until } from '../../until.js';

interface Range {
  readonly from: number;
  readonly to: number;
}

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const each of items) all.push(each);
  return all;
}

const numbers = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, index) => from + index);

/** Measured on a virtual clock, because a busy machine can stall for longer than this. */
const SILENCE_MS = 1_000;

export function describeBusStreams(kit: Kit): void {
  const rows = (timeoutMs = 10_000) =>
    call.stream(kit.name('rows'), {
      request: json<Range>(),
      item: json<number>(),
      timeoutMs,
      partitions: 4,
      ...kit.callOptions,
    });

  describe('streamed replies', () => {
    it('deliver every item once and in order', async () => {
      const count = rows();
      const [client, server] = [kit.bus('front'), kit.bus('back')];
      server.respondStream(count, async function* ({ from, to }) {
        for (let at = from; at < to; at++) yield at;
      });
      await Promise.all([client.start(), server.start()]);
      expect(await collect(client.requestStream(count, { from: 0, to: 1_000 }))).toEqual(numbers(0, 1_000));
      expect(await collect(client.requestStream(count, { from: 5, to: 5 }))).toEqual([]);
      expect(client.health().openStreams).toBe(0);
    });

    it('may come from any iterable', async () => {
      const count = rows();
      const [client, server] = [kit.bus('front'), kit.bus('back')];
      server.respondStream(count, ({ from, to }) => numbers(from, to));
      await Promise.all([client.start(), server.start()]);
      expect(await collect(client.requestStream(count, { from: 1, to: 4 }))).toEqual([1, 2, 3]);
    });

    it('run concurrently without mixing', async () => {
      const count = rows(30_000);
      const [client, server] = [kit.bus('front'), kit.bus('back')];
      server.respondStream(count, async function* ({ from, to }) {
        for (let at = from; at < to; at++) {
          if (at % 7 === 0) await ticks(1);
          yield at;
        }
      });
      await Promise.all([client.start(), server.start()]);
      const streams = numbers(0, 30).map((index) =>
        collect(client.requestStream(count, { from: index * 100, to: index * 100 + 60 })),
      );
      expect(await Promise.all(streams)).toEqual(numbers(0, 30).map((index) => numbers(index * 100, index * 100 + 60)));
    });

    it('carry large items', async () => {
      const chunks = call.stream(kit.name('chunks'), {
        request: json<number>(),
        item: bytes(),
        partitions: 1,
        ...kit.callOptions,
      });
      const [client, server] = [kit.bus('front'), kit.bus('back')];
      server.respondStream(chunks, async function* (count) {
        for (let at = 0; at < count; at++) yield new Uint8Array(100_000).fill(at);
      });
      await Promise.all([client.start(), server.start()]);
      const got = await collect(client.requestStream(chunks, 30));
      expect(got.map((chunk) => [chunk.byteLength, chunk[99_999]])).toEqual(numbers(0, 30).map((at) => [100_000, at]));
    });

    it('do not exceed the credit of a slow caller', async () => {
      const count = rows();
      const [client, server] = [kit.bus('front'), kit.bus('back')];
      let produced = 0;
      server.respondStream(count, async function* ({ from, to }) {
        for (let at = from; at < to; at++) {
          produced += 1;
          yield at;
        }
      });
      await Promise.all([client.start(), server.start()]);
      const items = client.requestStream(count, { from: 0, to: 10_000 }, { creditItems: 10 });
      for (let at = 0; at < 5; at++) expect(await items.next()).toEqual({ done: false, value: at });
      await until('the credit is used up', () => produced >= 15, WAIT_MS);
      await ticks(20);
      expect(produced).toBeLessThanOrEqual(16);
      for (let at = 5; at < 40; at++) expect(await items.next()).toEqual({ done: false, value: at });
      expect(produced).toBeLessThanOrEqual(51);
      await items.return?.();
    });

    it('stop at the responder when the caller leaves the loop', async () => {
      const count = rows();
      const [client, server] = [kit.bus('front'), kit.bus('back')];
      const ended: string[] = [];
      server.respondStream(count, async function* ({ from }) {
        try {
          for (let at = from; ; at++) yield at;
        } finally {
          ended.push('cleaned up');
        }
      });
      await Promise.all([client.start(), server.start()]);
      const got: number[] = [];
      for await (const each of client.requestStream(count, { from: 0, to: 0 })) {
        got.push(each);
        if (got.length === 50) break;
      }
      expect(got).toEqual(numbers(0, 50));
      await atLeast(1, ended);
      await until(
        'no stream is open',
        () => server.health().openStreams === 0 && client.health().openStreams === 0,
        WAIT_MS,
      );
    });

    it('stop when the signal of the caller is aborted, also before the first item', async () => {
      const count = rows(60_000);
      const [client, server] = [kit.bus('front'), kit.bus('back')];
      const started: string[] = [];
      const ended: string[] = [];
      server.respondStream(count, async function* ({ from }, { signal }) {
        started.push('one');
        if (from > 0) yield from;
        await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()));
        ended.push('one');
      });
      await Promise.all([client.start(), server.start()]);
      for (const [round, from] of [0, 7].entries()) {
        const controller = new AbortController();
        const items = client.requestStream(count, { from, to: 0 }, { signal: controller.signal });
        if (from > 0) expect(await items.next()).toEqual({ done: false, value: from });
        const next = rejection(items.next());
        await atLeast(round + 1, started);
        controller.abort();
        expect(await next).toMatchObject({ code: 'ABORTED' });
        await atLeast(round + 1, ended);
      }
    });

    it('end with the error of the responder, after the items before it', async () => {
      const count = rows();
      const [client, server] = [kit.bus('front'), kit.bus('back')];
      server.respondStream(count, async function* ({ to }) {
        for (let at = 0; at < to; at++) yield at;
        throw new CallFailed('DISK_FULL', 'no room', { freeBytes: 0 });
      });
      await Promise.all([client.start(), server.start()]);
      for (const to of [0, 40]) {
        const got: number[] = [];
        const reading = (async () => {
          for await (const each of client.requestStream(count, { from: 0, to })) got.push(each);
        })();
        const error = await rejection(reading);
        expect(error).toMatchObject({
          code: 'REMOTE',
          remote: { code: 'DISK_FULL', text: 'no room', details: { freeBytes: 0 } },
        });
        expect(got).toEqual(numbers(0, to));
      }
    });

    it('stay open for a slow caller', async () => {
      const count = rows(SILENCE_MS);
      const clock = kit.clock();
      const [client, server] = [kit.bus('front', { clock }), kit.bus('back', { clock })];
      const pass = inStep(kit.name('roll'), clock, [client, server]);
      server.respondStream(count, async function* ({ from, to }) {
        for (let at = from; at < to; at++) yield at;
      });
      await Promise.all([client.start(), server.start()]);
      const items = client.requestStream(count, { from: 0, to: 20 }, { creditItems: 2, timeoutMs: SILENCE_MS });
      expect(await items.next()).toEqual({ done: false, value: 0 });
      await pass(SILENCE_MS * 2);
      const rest: number[] = [];
      for await (const each of items) rest.push(each);
      expect(rest).toEqual(numbers(1, 20));
    });

    it('time out when the responder stalls or does not exist', async () => {
      const count = rows(1_000);
      const clock = kit.clock();
      const [client, server] = [kit.bus('front', { ...PATIENT, clock }), kit.bus('back', { clock })];
      const aborted: unknown[] = [];
      server.respondStream(count, async function* (_, { signal }) {
        yield 1;
        await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()));
        aborted.push(signal.reason);
      });
      await Promise.all([client.start(), server.start()]);
      const items = client.requestStream(count, { from: 0, to: 1 });
      expect(await items.next()).toEqual({ done: false, value: 1 });
      clock.run();
      // Both ends have an idle timeout, and either may fire first.
      const silence = await rejection(items.next());
      expect(silence instanceof RemoteError ? silence.remote : silence).toMatchObject({ code: 'TIMED_OUT' });
      await atLeast(1, aborted);
      expect(await rejection(client.requestStream(rows(100), { from: 0, to: 1 }).next())).toMatchObject({
        code: 'TIMED_OUT',
      });
    });

    it('are read to their end while their responder drains', async () => {
      const count = rows();
      const [client, server] = [kit.bus('front'), kit.bus('back')];
      server.respondStream(count, async function* ({ from, to }) {
        for (let at = from; at < to; at++) {
          await ticks(1);
          yield at;
        }
      });
      await Promise.all([client.start(), server.start()]);
      const items = client.requestStream(count, { from: 0, to: 200 });
      expect(await items.next()).toEqual({ done: false, value: 0 });
      const drained = server.drain(20_000);
      expect(await collect(items)).toEqual(numbers(1, 200));
      await drained;
    });
  });
}
