import { afterEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/testing';
import { Bus } from '../bus.js';
import { text } from '../core/codec.js';
import { call } from '../core/contract.js';
import type { Delivery, OutgoingMessage } from '../core/engine.js';
import type { UploadHandler } from '../core/handler-options.js';
import type { LimitOptions } from '../core/limits.js';
import { headerText } from '../core/message.js';

const utf8 = (said: string): Uint8Array => new TextEncoder().encode(said);
const Lines = call.upload('lines', {
  request: text(),
  part: text(),
  reply: text(),
  timeoutMs: 5_000,
  partitions: 1,
});

let close: (() => Promise<void>) | undefined;
afterEach(async () => await close?.());

/** A bus, and the other end of a call that the test plays by hand: it listens at `mine.inbox`. */
async function setUp(handler?: UploadHandler<string, string, string>, limits: LimitOptions = {}) {
  const engine = new MemoryEngine();
  const patient = { responderAbsenceMs: 60_000, ...limits }; // The test is in no group of responders.
  const bus = new Bus({ service: 'real', engine, clock: nodeClock, random: nodeRandom, limits: patient });
  if (handler !== undefined) bus.respondUpload(Lines, handler);
  await bus.start();
  close = () => bus.close();
  await engine.ensure([
    { channel: 'lines', partitions: 1 },
    { channel: 'mine.inbox', partitions: 1 },
  ]);
  const [frames, requests]: [Delivery[], Delivery[]] = [[], []];
  const mode = { kind: 'broadcast' } as const;
  const options = { mode, order: 'partition', concurrency: 1, from: 'latest' } as const;
  await engine.subscribe({ channels: ['mine.inbox'], ...options }, async (delivery) => void frames.push(delivery));
  await engine.subscribe({ channels: ['lines'], ...options }, async (delivery) => void requests.push(delivery));
  /** Says something to whoever sent `to`: frames of a stream by their names. */
  const say = async (to: Delivery, id: string, ...said: Readonly<Record<string, string>>[]): Promise<void> => {
    const [channel = '', partition = ''] = (headerText(to.headers, 'tl-reply-to') ?? '').split(':');
    const messages = said.map(({ value = '', ...headers }): OutgoingMessage => {
      const all = { 'tl-correlation-id': id, 'tl-reply-to': 'mine.inbox:0', ...headers };
      const bytes = new Map(Object.entries(all).map(([name, each]) => [name, utf8(each)]));
      return { channel, partition: Number(partition), value: utf8(value), headers: bytes };
    });
    await engine.publish(messages);
  };
  const heard = (): string[] =>
    frames.map(({ headers, value }) => {
      const said = ['tl-frame', 'tl-correlation-id', 'tl-sequence'].map((name) => headerText(headers, name));
      return [...said, new TextDecoder().decode(value ?? new Uint8Array())].filter(Boolean).join(' ');
    });
  return { engine, bus, frames, requests, say, heard };
}

describe('the caller of an upload', () => {
  it('sends its parts to the first of two responders, and the other one away', async () => {
    const { bus, requests, say, heard } = await setUp();
    const answer = bus.upload(Lines, 'poem', ['one', 'two', 'three']);
    const [request] = await until('the request came', () => requests.length === 1 && requests);
    if (request === undefined) throw new Error('there is one');
    const id = headerText(request.headers, 'tl-correlation-id') ?? '';
    const credit = (streamId: string, allowed: number) => ({
      'tl-frame': 'credit',
      'tl-stream-id': streamId,
      'tl-credit': String(allowed),
    });
    await say(request, id, credit('first', 2), credit('second', 9));
    await until('two parts came', () => heard().length === 3);
    await say(request, id, credit('first', 1), { 'tl-stream-id': 'second', value: 'not asked' }, credit('first', 3));
    await until('the third came', () => heard().some((each) => each.includes('three')));
    await say(request, id, credit('first', 4));
    await until('the end came', () => heard().some((each) => each.startsWith('end')));
    await say(request, id, { 'tl-stream-id': 'first', value: 'read' });
    expect(await answer).toBe('read');
    expect(heard().filter((each) => each !== 'cancel second')).toEqual([
      'item first 0 one',
      'item first 1 two',
      'item first 2 three',
      'end first 3',
    ]);
    expect(heard()).toContain('cancel second');
  });
});

describe('the caller of an upload whose responder dies', () => {
  it('hears of it long before its timeout', async () => {
    const { bus, requests, say } = await setUp(undefined, { streamSilenceMs: 500 });
    const answer = bus.upload(Lines, 'poem', ['one'], { timeoutMs: 3_000 }).catch((reason: unknown) => reason);
    const [request] = await until('the request came', () => requests.length === 1 && requests);
    if (request === undefined) throw new Error('there is one');
    const credit = { 'tl-frame': 'credit', 'tl-stream-id': 'mine', 'tl-credit': '9' };
    await say(request, headerText(request.headers, 'tl-correlation-id') ?? '', credit);
    expect(await answer).toMatchObject({ code: 'STREAM_BROKEN', retriable: true });
  });
});

describe('the responder of an upload', () => {
  /** What its handler reads, twice: what went wrong once stays wrong. */
  const reading = async (...said: Readonly<Record<string, string>>[]) => {
    const [seen, errors]: [string[], unknown[]] = [[], []];
    const { engine, frames, say } = await setUp(async (_, { parts }) => {
      for (let round = 0; round < 2; round++) {
        try {
          for await (const part of parts) seen.push(part);
        } catch (reason) {
          errors.push(reason);
        }
      }
      return `${seen.length} lines`;
    });
    const headers = { 'tl-correlation-id': 'asked', 'tl-reply-to': 'mine.inbox:0' };
    const bytes = new Map(Object.entries(headers).map(([name, each]) => [name, utf8(each)]));
    await engine.publish([{ channel: 'lines', value: utf8('poem'), headers: bytes }]);
    const first = await until('it asks for parts', () => frames[0]);
    expect(headerText(first.headers, 'tl-credit')).toBe('32');
    await say(first, headerText(first.headers, 'tl-stream-id') ?? '', ...said);
    await until('it answered', () => frames.some(({ headers: of }) => headerText(of, 'tl-frame') !== 'credit'));
    return { seen, errors };
  };
  const part = (sequence: number) => ({
    'tl-frame': 'item',
    'tl-sequence': String(sequence),
    value: `line ${sequence}`,
  });

  it('takes a part that was delivered twice once', async () => {
    const end = { 'tl-frame': 'end', 'tl-sequence': '2' };
    expect(await reading(part(0), part(0), part(1), part(0), end)).toEqual({ seen: ['line 0', 'line 1'], errors: [] });
  });

  it('breaks when a part is missing, and does not take the rest for a whole', async () => {
    const { errors } = await reading(part(0), part(2));
    const broken = { code: 'STREAM_BROKEN', detail: 'lines: frame 1 is missing; upload it again' };
    expect(errors).toMatchObject([broken, broken]);
  });

  it('breaks when its caller sends more than it has room for', async () => {
    const { errors } = await reading(...Array.from({ length: 100 }, (_, sequence) => part(sequence)));
    expect(errors[0]).toMatchObject({ detail: expect.stringContaining('more was sent than was allowed') });
  });
});
