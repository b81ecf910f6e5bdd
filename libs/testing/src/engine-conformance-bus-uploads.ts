import { describe, expect, it } from '@jest/globals';
import { CallFailed, RemoteError, bytes, call, json, text } from '@trunkline/bus';
import {
  type Kit,
  Gate,
  PATIENT,
  WAIT_MS,
  atLeast,
  bytesOf,
  message,
  rejection,
  turns,
} from './engine-conformance-kit.js';
import { inStep } from './engine-conformance-time.js';
import { until } from './until.js';

async function* numbers(from: number, to: number): AsyncGenerator<number> {
  for (let at = from; at < to; at++) yield at;
}

const sumOf = (from: number, to: number): number => ((to - from) * (from + to - 1)) / 2;

/** On a clock that the test moves: a loaded machine falls silent for longer by itself. */
const SILENCE_MS = 1_000;

export function describeBusUploads(kit: Kit): void {
  const add = (timeoutMs = 20_000) =>
    call.upload(kit.name('add'), {
      request: text(),
      part: json<number>(),
      reply: json<string>(),
      timeoutMs,
      partitions: 4,
    });
  const pair = () => [kit.bus('front'), kit.bus('back')] as const;

  describe('uploads', () => {
    it('bring every part once and in order, and one answer', async () => {
      const sum = add();
      const [front, back] = pair();
      const seen: number[] = [];
      back.respondUpload(sum, async (name, { parts }) => {
        for await (const part of parts) seen.push(part);
        return `${name}: ${seen.length}`;
      });
      await Promise.all([front.start(), back.start()]);
      expect(await front.upload(sum, 'first', numbers(0, 1_000))).toBe('first: 1000');
      expect(seen).toEqual(Array.from({ length: 1_000 }, (_, index) => index));
      expect(await front.upload(sum, 'nothing more', [])).toBe('nothing more: 1000');
      await until(
        'nothing is open',
        () => back.health().openStreams === 0 && front.health().openStreams === 0,
        WAIT_MS,
      );
    });

    it('run side by side without mixing', async () => {
      const sum = add();
      const [front, back] = pair();
      back.respondUpload(sum, async (name, { parts }) => {
        let total = 0;
        for await (const part of parts) {
          if (part % 7 === 0) await turns(1);
          total += part;
        }
        return `${name} ${total}`;
      });
      await Promise.all([front.start(), back.start()]);
      const froms = Array.from({ length: 30 }, (_, index) => index * 100);
      const answers = froms.map((from) => front.upload(sum, `${from}`, numbers(from, from + 60)));
      expect(await Promise.all(answers)).toEqual(froms.map((from) => `${from} ${sumOf(from, from + 60)}`));
    });

    it('carry large parts', async () => {
      const store = call.upload(kit.name('store'), { request: text(), part: bytes(), reply: json<number>() });
      const [front, back] = pair();
      back.respondUpload(store, async (_, { parts }) => {
        let total = 0;
        for await (const part of parts) total += part.byteLength + (part[99_999] ?? 0);
        return total;
      });
      await Promise.all([front.start(), back.start()]);
      const chunks = Array.from({ length: 30 }, (_, index) => new Uint8Array(100_000).fill(index));
      expect(await front.upload(store, 'photo', chunks)).toBe(3_000_000 + sumOf(0, 30));
    });

    it('read their source no further than the responder has room', async () => {
      const sum = add();
      const front = kit.bus('front');
      const back = kit.bus('back', { limits: { streamCreditItems: 10 } });
      const [gate, taken] = [new Gate(), [] as number[]];
      back.respondUpload(sum, async (_, { parts }) => {
        for await (const part of parts) {
          taken.push(part);
          if (taken.length === 5) await gate.passed;
        }
        return 'all';
      });
      await Promise.all([front.start(), back.start()]);
      let made = 0;
      const source = async function* () {
        for (; made < 200; made++) yield made;
      };
      const answer = front.upload(sum, '', source());
      await until('the credit is used up', () => taken.length === 5 && made >= 14, WAIT_MS);
      await turns(20);
      expect(made).toBeLessThanOrEqual(15);
      gate.open();
      expect(await answer).toBe('all');
      expect(taken).toHaveLength(200);
    });

    it('may be answered before their last part, and leave the source then', async () => {
      const sum = add();
      const [front, back] = pair();
      back.respondUpload(sum, async (name, { parts }) => {
        if (name === 'unwanted') throw new CallFailed('KNOWN', 'is here already', { since: 7 });
        for await (const part of parts) if (part === 50) break;
        return 'enough';
      });
      await Promise.all([front.start(), back.start()]);
      const left: string[] = [];
      const endless = async function* (name: string) {
        try {
          for (let at = 0; ; at++) yield at;
        } finally {
          left.push(name);
        }
      };
      expect(await front.upload(sum, 'wanted', endless('wanted'))).toBe('enough');
      await atLeast(1, left);
      const error = await rejection(front.upload(sum, 'unwanted', endless('unwanted')));
      expect(error).toMatchObject({ remote: { code: 'KNOWN', text: 'is here already', details: { since: 7 } } });
    });

    it('end at the responder with the error of their source, after the parts before it', async () => {
      const sum = add();
      const [front, back] = pair();
      const [seen, errors]: [number[], unknown[]] = [[], []];
      back.respondUpload(sum, async (_, { parts }) => {
        try {
          for await (const part of parts) seen.push(part);
        } catch (reason) {
          errors.push(reason);
          throw reason;
        }
        return 'whole';
      });
      await Promise.all([front.start(), back.start()]);
      const torn = new CallFailed('TORN', 'page 41 is missing', { page: 41 });
      const source = async function* () {
        yield* numbers(0, 40);
        throw torn;
      };
      expect(await rejection(front.upload(sum, '', source()))).toBe(torn);
      await atLeast(1, errors, 'errors');
      expect(errors[0]).toBeInstanceOf(RemoteError);
      expect(errors[0]).toMatchObject({
        remote: { code: 'TORN', text: 'page 41 is missing', details: { page: 41 } },
      });
      expect(seen).toHaveLength(40);
    });

    it('end at the responder when their caller aborts', async () => {
      const sum = add();
      const [front, back] = pair();
      const [seen, errors]: [number[], unknown[]] = [[], []];
      back.respondUpload(sum, async (_, { parts, signal }) => {
        try {
          for await (const part of parts) seen.push(part);
        } catch (reason) {
          errors.push(reason, signal.reason);
        }
        return 'whole';
      });
      await Promise.all([front.start(), back.start()]);
      const controller = new AbortController();
      const source = async function* () {
        yield 1;
        await new Promise(() => {}); // The user thinks.
      };
      const answer = rejection(front.upload(sum, '', source(), { signal: controller.signal }));
      await atLeast(1, seen, 'parts');
      controller.abort(new Error('the user left'));
      expect(await answer).toMatchObject({ code: 'ABORTED', cause: { message: 'the user left' } });
      expect(await atLeast(2, errors, 'errors')).toMatchObject([{ code: 'ABORTED' }, { code: 'ABORTED' }]);
      await until('nothing is open', () => back.health().openStreams === 0, WAIT_MS);
    });

    it('end at the responder when their caller dies without a word', async () => {
      const sum = add();
      const back = kit.bus('back');
      const errors: unknown[] = [];
      back.respondUpload(sum, async (_, { parts }) => {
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
      await back.start();
      const headers = { 'tl-correlation-id': 'ghost', 'tl-reply-to': `${inbox}:0`, 'tl-silence-ms': '300' };
      const asBytes = new Map(Object.entries(headers).map(([name, value]) => [name, bytesOf(value)]));
      await engine.publish([message(sum.name, 'gone', { headers: asBytes })]);
      expect(await atLeast(1, errors, 'errors')).toMatchObject([{ code: 'TIMED_OUT' }]);
      await until('nothing is open', () => back.health().openStreams === 0, WAIT_MS);
    });

    it('time out when their responder stands still, or never was there', async () => {
      const sum = add(1_000);
      const clock = kit.clock();
      const [front, back] = [kit.bus('front', { ...PATIENT, clock }), kit.bus('back', { clock })];
      const pass = inStep(kit.name('roll'), clock, [front, back]);
      let standsStill = false;
      const aborted: unknown[] = [];
      back.respondUpload(sum, async (_, { parts, signal }) => {
        for await (const part of parts) if (part === 3) break;
        standsStill = true;
        await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()));
        aborted.push(signal.reason);
        return 'late';
      });
      await Promise.all([front.start(), back.start()]);
      const answer = rejection(front.upload(sum, '', numbers(0, 1_000)));
      await until('it stands still', () => standsStill, WAIT_MS);
      await pass(2_000); // The caller hears of the last parts that were taken, and then of no more.
      expect(await answer).toMatchObject({
        code: 'TIMED_OUT',
        detail: expect.stringContaining('neither took a part nor answered within 1000 ms'),
      });
      await atLeast(1, aborted);
      clock.run();
      expect(await rejection(front.upload(add(100), '', numbers(0, 10)))).toMatchObject({
        code: 'TIMED_OUT',
        detail: expect.stringContaining('nobody took it within 100 ms'),
      });
    });

    it('stay open while either end takes its time', async () => {
      const sum = add(SILENCE_MS);
      const clock = kit.clock();
      const front = kit.bus('front', { clock });
      const back = kit.bus('back', { clock, limits: { streamCreditItems: 4 } });
      const pass = inStep(kit.name('roll'), clock, [front, back]);
      back.respondUpload(sum, async (_, { parts }) => {
        let total = 0;
        for await (const part of parts) {
          if (part >= 1) await pass(SILENCE_MS / 3);
          total += part;
        }
        return `${total}`;
      });
      await Promise.all([front.start(), back.start()]);
      const source = async function* () {
        yield 0;
        await pass(SILENCE_MS * 2);
        yield* numbers(1, 9);
      };
      expect(await front.upload(sum, '', source())).toBe(`${sumOf(0, 9)}`);
    });

    it('are taken to their end while both processes drain', async () => {
      const sum = add();
      const [front, back] = pair();
      const begun: number[] = [];
      back.respondUpload(sum, async (_, { parts }) => {
        let total = 0;
        for await (const part of parts) {
          begun.push(part);
          await turns(1);
          total += part;
        }
        return `${total}`;
      });
      await Promise.all([front.start(), back.start()]);
      const answer = front.upload(sum, '', numbers(0, 200));
      await atLeast(1, begun, 'parts');
      const drained = Promise.all([back.drain(20_000), front.drain(20_000)]);
      expect(await answer).toBe(`${sumOf(0, 200)}`);
      await drained;
    });
  });
}
