import { afterEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until, withoutRouters } from '@trunkline/test-support';
import { Bus } from '../../bus.js';
import { text } from '../../core/contracts/codec.js';
import { call } from '../../core/contracts/contract.js';
import type { Delivery, OutgoingMessage } from '../../core/engine.js';
import type { UploadHandler } from '../../core/options/handler-options.js';
import type { LimitOptions } from '../../core/options/limits.js';
import { headerText } from '../../core/messages/message.js';

const utf8 = (fields: string): Uint8Array => new TextEncoder().encode(fields);
const Lines = call.upload('lines', {
  request: text(),
  part: text(),
  reply: text(),
  timeoutMs: 5_000,
  partitions: 1,
});

let close: (() => Promise<void>) | undefined;
afterEach(async () => await close?.());

/** A real bus, and a fake peer that the test controls. The peer's inbox is `mine.inbox`. */
async function setUp(handler?: UploadHandler<string, string, string>, limits: LimitOptions = {}) {
  const engine = new MemoryEngine();
  const allLimits = { responderAbsenceMs: 60_000, ...limits }; // The fake peer is not in the responder group.
  const bus = new Bus({
    service: 'real',
    engine: withoutRouters(engine),
    clock: nodeClock,
    random: nodeRandom,
    limits: allLimits,
  });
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
  /** Sends frames to the sender of `to`. Each frame is given as its headers and `value`. */
  const send = async (to: Delivery, id: string, ...fields: Readonly<Record<string, string>>[]): Promise<void> => {
    const [channel = '', partition = ''] = (headerText(to.headers, 'tl-reply-to') ?? '').split(':');
    const messages = fields.map(({ value = '', ...headers }): OutgoingMessage => {
      const all = { 'tl-correlation-id': id, 'tl-reply-to': 'mine.inbox:0', ...headers };
      const bytes = new Map(Object.entries(all).map(([name, each]) => [name, utf8(each)]));
      return { channel, partition: Number(partition), value: utf8(value), headers: bytes };
    });
    await engine.publish(messages);
  };
  const received = (): string[] =>
    frames.map(({ headers, value }) => {
      const fields = ['tl-frame', 'tl-correlation-id', 'tl-sequence'].map((name) => headerText(headers, name));
      return [...fields, new TextDecoder().decode(value ?? new Uint8Array())].filter(Boolean).join(' ');
    });
  return { engine, bus, frames, requests, send, received };
}

describe('the caller of an upload', () => {
  it('sends its parts to the first of two responders, and cancels the other', async () => {
    const { bus, requests, send, received } = await setUp();
    const reply = bus.upload(Lines, 'poem', ['one', 'two', 'three']);
    const [request] = await until('the request has arrived', () => requests.length === 1 && requests);
    if (request === undefined) throw new Error('no request arrived');
    const id = headerText(request.headers, 'tl-correlation-id') ?? '';
    const credit = (streamId: string, allowed: number) => ({
      'tl-frame': 'credit',
      'tl-stream-id': streamId,
      'tl-credit': String(allowed),
    });
    await send(request, id, credit('first', 2), credit('second', 9));
    await until('two parts have arrived', () => received().length === 3);
    await send(
      request,
      id,
      credit('first', 1),
      { 'tl-stream-id': 'second', value: 'ignored reply' },
      credit('first', 3),
    );
    await until('the third part has arrived', () => received().some((each) => each.includes('three')));
    await send(request, id, credit('first', 4));
    await until('the end frame has arrived', () => received().some((each) => each.startsWith('end')));
    await send(request, id, { 'tl-stream-id': 'first', value: 'read' });
    expect(await reply).toBe('read');
    expect(received().filter((each) => each !== 'cancel second')).toEqual([
      'item first 0 one',
      'item first 1 two',
      'item first 2 three',
      'end first 3',
    ]);
    expect(received()).toContain('cancel second');
  });
});

describe('the caller of an upload whose responder crashes', () => {
  it('fails before its timeout', async () => {
    const { bus, requests, send } = await setUp(undefined, { streamSilenceMs: 500 });
    const reply = bus.upload(Lines, 'poem', ['one'], { timeoutMs: 3_000 }).catch((reason: unknown) => reason);
    const [request] = await until('the request has arrived', () => requests.length === 1 && requests);
    if (request === undefined) throw new Error('no request arrived');
    const credit = { 'tl-frame': 'credit', 'tl-stream-id': 'mine', 'tl-credit': '9' };
    await send(request, headerText(request.headers, 'tl-correlation-id') ?? '', credit);
    expect(await reply).toMatchObject({ code: 'STREAM_BROKEN', retriable: true });
  });
});

describe('the responder of an upload', () => {
  /** Returns the parts and errors that the handler sees. It iterates twice, to show that a failure is permanent. */
  const reading = async (...fields: Readonly<Record<string, string>>[]) => {
    const [seen, errors]: [string[], unknown[]] = [[], []];
    const { engine, frames, send } = await setUp(async (_, { parts }) => {
      for (let round = 0; round < 2; round++) {
        try {
          for await (const part of parts) seen.push(part);
        } catch (reason) {
          errors.push(reason);
        }
      }
      return `${seen.length} lines`;
    });
    const headers = { 'tl-correlation-id': 'request-1', 'tl-reply-to': 'mine.inbox:0' };
    const bytes = new Map(Object.entries(headers).map(([name, each]) => [name, utf8(each)]));
    await engine.publish([{ channel: 'lines', value: utf8('poem'), headers: bytes }]);
    const first = await until('the first credit has arrived', () => frames[0]);
    expect(headerText(first.headers, 'tl-credit')).toBe('32');
    await send(first, headerText(first.headers, 'tl-stream-id') ?? '', ...fields);
    await until('the reply has arrived', () =>
      frames.some(({ headers: of }) => headerText(of, 'tl-frame') !== 'credit'),
    );
    return { seen, errors };
  };
  const part = (sequence: number) => ({
    'tl-frame': 'item',
    'tl-sequence': String(sequence),
    value: `line ${sequence}`,
  });

  it('ignores duplicate parts', async () => {
    const end = { 'tl-frame': 'end', 'tl-sequence': '2' };
    expect(await reading(part(0), part(0), part(1), part(0), end)).toEqual({ seen: ['line 0', 'line 1'], errors: [] });
  });

  it('fails if a part is missing, so that the upload never looks complete', async () => {
    const { errors } = await reading(part(0), part(2));
    const broken = { code: 'STREAM_BROKEN', detail: 'lines: frame 1 is missing; retry the upload' };
    expect(errors).toMatchObject([broken, broken]);
  });

  it('fails if the caller exceeds its credit', async () => {
    const { errors } = await reading(...Array.from({ length: 100 }, (_, sequence) => part(sequence)));
    expect(errors[0]).toMatchObject({ detail: expect.stringContaining('the sender exceeded its credit') });
  });
});
