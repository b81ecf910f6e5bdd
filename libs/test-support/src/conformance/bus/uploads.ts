import { describe, expect, it } from '@jest/globals';
import { CallFailed, RemoteError, bytes, call, json, text } from '@trunkline/bus';
import { type Kit, Gate, PATIENT, WAIT_MS, atLeast, bytesOf, message, rejection, ticks } from '../kit.js';
import { inStep } from '../clock.js';
import { until } from '../../until.js';

async function* numbers(from: number, to: number): AsyncGenerator<number> {
  for (let at = from; at < to; at++) yield at;
}

const sumOf = (from: number, to: number): number => ((to - from) * (from + to - 1)) / 2;

/** Measured on a virtual clock, because a busy machine can stall for longer than this. */
const SILENCE_MS = 1_000;

export function describeBusUploads(kit: Kit): void {
  const add = (timeoutMs = 20_000) =>
    call.upload(kit.name('add'), {
      request: text(),
      part: json<number>(),
      reply: json<string>(),
      timeoutMs,
      partitions: 4,
      ...kit.callOptions,
    });
  const pair = () => [kit.bus('front'), kit.bus('back')] as const;

  describe('uploads', () => {
    it('deliver every part once and in order, and get one reply', async () => {
      const sum = add();
      const [client, server] = pair();
      const seen: number[] = [];
      server.respondUpload(sum, async (name, { parts }) => {
        for await (const part of parts) seen.push(part);
        return `${name}: ${seen.length}`;
      });
      await Promise.all([client.start(), server.start()]);
      expect(await client.upload(sum, 'first', numbers(0, 1_000))).toBe('first: 1000');
      expect(seen).toEqual(Array.from({ length: 1_000 }, (_, index) => index));
      expect(await client.upload(sum, 'nothing more', [])).toBe('nothing more: 1000');
      await until(
        'no stream is open',
        () => server.health().openStreams === 0 && client.health().openStreams === 0,
        WAIT_MS,
      );
    });

    it('run concurrently without mixing', async () => {
      const sum = add();
      const [client, server] = pair();
      server.respondUpload(sum, async (name, { parts }) => {
        let total = 0;
        for await (const part of parts) {
          if (part % 7 === 0) await ticks(1);
          total += part;
        }
        return `${name} ${total}`;
      });
      await Promise.all([client.start(), server.start()]);
      const froms = Array.from({ length: 30 }, (_, index) => index * 100);
      const replies = froms.map((from) => client.upload(sum, `${from}`, numbers(from, from + 60)));
      expect(await Promise.all(replies)).toEqual(froms.map((from) => `${from} ${sumOf(from, from + 60)}`));
    });

    it('carry large parts', async () => {
      const store = call.upload(kit.name('store'), {
        request: text(),
        part: bytes(),
        reply: json<number>(),
        ...kit.callOptions,
      });
      const [client, server] = pair();
      server.respondUpload(store, async (_, { parts }) => {
        let total = 0;
        for await (const part of parts) total += part.byteLength + (part[99_999] ?? 0);
        return total;
      });
      await Promise.all([client.start(), server.start()]);
      const chunks = Array.from({ length: 30 }, (_, index) => new Uint8Array(100_000).fill(index));
      expect(await client.upload(store, 'photo', chunks)).toBe(3_000_000 + sumOf(0, 30));
    });

    it("do not read their source beyond the responder's credit", async () => {
      const sum = add();
      const client = kit.bus('front');
      const server = kit.bus('back', { limits: { streamCreditItems: 10 } });
      const [gate, taken] = [new Gate(), [] as number[]];
      server.respondUpload(sum, async (_, { parts }) => {
        for await (const part of parts) {
          taken.push(part);
          if (taken.length === 5) await gate.passed;
        }
        return 'all';
      });
      await Promise.all([client.start(), server.start()]);
      let produced = 0;
      const source = async function* () {
        for (; produced < 200; produced++) yield produced;
      };
      const reply = client.upload(sum, '', source());
      await until('the credit is used up', () => taken.length === 5 && produced >= 14, WAIT_MS);
      await ticks(20);
      expect(produced).toBeLessThanOrEqual(15);
      gate.open();
      expect(await reply).toBe('all');
      expect(taken).toHaveLength(200);
    });

    it('may get a reply before their last part, which closes the source', async () => {
      const sum = add();
      const [client, server] = pair();
      server.respondUpload(sum, async (name, { parts }) => {
        if (name === 'unwanted') throw new CallFailed('KNOWN', 'is here already', { since: 7 });
        for await (const part of parts) if (part === 50) break;
        return 'enough';
      });
      await Promise.all([client.start(), server.start()]);
      const left: string[] = [];
      const endless = async function* (name: string) {
        try {
          for (let at = 0; ; at++) yield at;
        } finally {
          left.push(name);
        }
      };
      expect(await client.upload(sum, 'wanted', endless('wanted'))).toBe('enough');
      await atLeast(1, left);
      const error = await rejection(client.upload(sum, 'unwanted', endless('unwanted')));
      expect(error).toMatchObject({ remote: { code: 'KNOWN', text: 'is here already', details: { since: 7 } } });
    });

    it('end at the responder with the error of their source, after the parts before it', async () => {
      const sum = add();
      const [client, server] = pair();
      const [seen, errors]: [number[], unknown[]] = [[], []];
      server.respondUpload(sum, async (_, { parts }) => {
        try {
          for await (const part of parts) seen.push(part);
        } catch (reason) {
          errors.push(reason);
          throw reason;
        }
        return 'whole';
      });
      await Promise.all([client.start(), server.start()]);
      const torn = new CallFailed('TORN', 'page 41 is missing', { page: 41 });
      const source = async function* () {
        yield* numbers(0, 40);
        throw torn;
      };
      expect(await rejection(client.upload(sum, '', source()))).toBe(torn);
      await atLeast(1, errors, 'errors');
      expect(errors[0]).toBeInstanceOf(RemoteError);
      expect(errors[0]).toMatchObject({
        remote: { code: 'TORN', text: 'page 41 is missing', details: { page: 41 } },
      });
      expect(seen).toHaveLength(40);
    });

    it('end at the responder when their caller aborts', async () => {
      const sum = add();
      const [client, server] = pair();
      const [seen, errors]: [number[], unknown[]] = [[], []];
      server.respondUpload(sum, async (_, { parts, signal }) => {
        try {
          for await (const part of parts) seen.push(part);
        } catch (reason) {
          errors.push(reason, signal.reason);
        }
        return 'whole';
      });
      await Promise.all([client.start(), server.start()]);
      const controller = new AbortController();
      const source = async function* () {
        yield 1;
        await new Promise(() => {}); // The source stalls.
      };
      const reply = rejection(client.upload(sum, '', source(), { signal: controller.signal }));
      await atLeast(1, seen, 'parts');
      controller.abort(new Error('the user left'));
      expect(await reply).toMatchObject({ code: 'ABORTED', cause: { message: 'the user left' } });
      expect(await atLeast(2, errors, 'errors')).toMatchObject([{ code: 'ABORTED' }, { code: 'ABORTED' }]);
      await until('no stream is open', () => server.health().openStreams === 0, WAIT_MS);
    });

    it('end at the responder when their caller crashes', async () => {
      const sum = add();
      const server = kit.bus('back');
      const errors: unknown[] = [];
      server.respondUpload(sum, async (_, { parts }) => {
        try {
          for await (const part of parts) errors.push(part);
        } catch (reason) {
          errors.push(reason);
        }
        return 'whole';
      });
      const engine = await kit.engine();
      const inbox = `${kit.name('ghost')}.inbox`;
      await engine.ensure([{ channel: inbox, partitions: 1 }]);
      await server.start();
      const headers = { 'tl-correlation-id': 'ghost', 'tl-reply-to': `${inbox}:0`, 'tl-silence-ms': '300' };
      const asBytes = new Map(Object.entries(headers).map(([name, value]) => [name, bytesOf(value)]));
      await engine.publish([message(sum.name, 'gone', { headers: asBytes })]);
      expect(await atLeast(1, errors, 'errors')).toMatchObject([{ code: 'TIMED_OUT' }]);
      await until('no stream is open', () => server.health().openStreams === 0, WAIT_MS);
    });

    it('time out when their responder stalls or does not exist', async () => {
      const sum = add(1_000);
      const clock = kit.clock();
      const [client, server] = [kit.bus('front', { ...PATIENT, clock }), kit.bus('back', { clock })];
      const pass = inStep(kit.name('roll'), clock, [client, server]);
      let isStalled = false;
      const aborted: unknown[] = [];
      server.respondUpload(sum, async (_, { parts, signal }) => {
        for await (const part of parts) if (part === 3) break;
        isStalled = true;
        await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()));
        aborted.push(signal.reason);
        return 'late';
      });
      await Promise.all([client.start(), server.start()]);
      const reply = rejection(client.upload(sum, '', numbers(0, 1_000)));
      await until('the responder has stalled', () => isStalled, WAIT_MS);
      await pass(2_000); // The caller receives the last credit, and then nothing.
      expect(await reply).toMatchObject({
        code: 'TIMED_OUT',
        detail: expect.stringContaining('neither consumed a part nor replied within 1000 ms'),
      });
      await atLeast(1, aborted);
      clock.run();
      expect(await rejection(client.upload(add(100), '', numbers(0, 10)))).toMatchObject({
        code: 'TIMED_OUT',
        detail: expect.stringContaining('no responder accepted the upload within 100 ms'),
      });
    });

    it('stay open while either end is slow', async () => {
      const sum = add(SILENCE_MS);
      const clock = kit.clock();
      const client = kit.bus('front', { clock });
      const server = kit.bus('back', { clock, limits: { streamCreditItems: 4 } });
      const pass = inStep(kit.name('roll'), clock, [client, server]);
      server.respondUpload(sum, async (_, { parts }) => {
        let total = 0;
        for await (const part of parts) {
          if (part >= 1) await pass(SILENCE_MS / 3);
          total += part;
        }
        return `${total}`;
      });
      await Promise.all([client.start(), server.start()]);
      const source = async function* () {
        yield 0;
        await pass(SILENCE_MS * 2);
        yield* numbers(1, 9);
      };
      expect(await client.upload(sum, '', source())).toBe(`${sumOf(0, 9)}`);
    });

    it('complete while both processes drain', async () => {
      const sum = add();
      const [client, server] = pair();
      const started: number[] = [];
      server.respondUpload(sum, async (_, { parts }) => {
        let total = 0;
        for await (const part of parts) {
          started.push(part);
          await ticks(1);
          total += part;
        }
        return `${total}`;
      });
      await Promise.all([client.start(), server.start()]);
      const reply = client.upload(sum, '', numbers(0, 200));
      await atLeast(1, started, 'parts');
      const drained = Promise.all([server.drain(20_000), client.drain(20_000)]);
      expect(await reply).toBe(`${sumOf(0, 200)}`);
      await drained;
    });
  });
}
