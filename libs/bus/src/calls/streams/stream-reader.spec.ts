import { describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until, withoutRouters } from '@trunkline/test-support';
import { Bus } from '../../bus.js';
import { text } from '../../core/contracts/codec.js';
import { call } from '../../core/contracts/contract.js';
import type { Delivery, OutgoingMessage } from '../../core/engine.js';
import { headerText } from '../../core/messages/message.js';

const utf8 = (input: string): Uint8Array => new TextEncoder().encode(input);
const Rows = call.stream('rows', { request: text(), item: text(), timeoutMs: 2_000, partitions: 1 });

/** A frame from the fake responder. */
interface Frame {
  readonly kind: string;
  readonly sequence: number;
  readonly value?: string;
  readonly streamId?: string;
}

/** A real caller, and a fake responder that the test controls. */
async function setUp(creditItems = 4, requestAcks = Promise.resolve()) {
  const engine = new MemoryEngine();
  const publish = engine.publish.bind(engine);
  engine.publish = async (messages) => {
    await publish(messages);
    if (messages.every(({ channel }) => channel === 'rows')) await requestAcks;
  };
  const limits = { responderAbsenceMs: 60_000 }; // The fake responder is not in the responder group.
  const bus = new Bus({
    service: 'front',
    engine: withoutRouters(engine),
    clock: nodeClock,
    random: nodeRandom,
    limits,
  });
  await bus.start();
  const inbox: Delivery[] = [];
  const requests: Delivery[] = [];
  await engine.ensure([
    { channel: 'rows', partitions: 1 },
    { channel: 'mine.inbox', partitions: 1 },
  ]);
  const mode = { kind: 'broadcast' } as const;
  const options = { mode, order: 'partition', concurrency: 1, from: 'latest' } as const;
  await engine.subscribe({ channels: ['mine.inbox'], ...options }, async (delivery) => void inbox.push(delivery));
  await engine.subscribe({ channels: ['rows'], ...options }, async (delivery) => void requests.push(delivery));
  const items = bus.requestStream(Rows, 'all', { creditItems });
  const first = items.next();
  first.catch(() => {}); // Each test awaits it later.
  await until('the request has arrived', () => requests.length === 1);
  const [channel = '', partition = ''] = (headerText(requests[0]?.headers ?? new Map(), 'tl-reply-to') ?? '').split(
    ':',
  );
  const send = async (...frames: Frame[]): Promise<void> => {
    const messages = frames.map(({ kind, sequence, value = '', streamId = 'mine' }): OutgoingMessage => {
      const headers = new Map([
        ['tl-correlation-id', requests[0]?.headers.get('tl-correlation-id') ?? new Uint8Array()],
        ['tl-frame', utf8(kind)],
        ['tl-sequence', utf8(String(sequence))],
        ['tl-stream-id', utf8(streamId)],
        ['content-type', utf8('text/plain')],
      ]);
      if (sequence === 0) headers.set('tl-reply-to', utf8('mine.inbox:0'));
      return { channel, partition: Number(partition), value: utf8(value), headers };
    });
    await engine.publish(messages);
  };
  const received = (): string[] =>
    inbox.map(({ headers }) =>
      `${headerText(headers, 'tl-frame')} ${headerText(headers, 'tl-correlation-id')} ${headerText(headers, 'tl-credit') ?? ''}`.trim(),
    );
  return { bus, items, first, send, received };
}

const item = (sequence: number, streamId?: string): Frame => ({
  kind: 'item',
  sequence,
  value: `row ${sequence}`,
  ...(streamId !== undefined && { streamId }),
});

describe('a stream reader', () => {
  it.each([
    ['item', { value: { value: 'row 0' } }],
    ['error', { reason: { code: 'REMOTE' } }],
  ])('reports a first %s before the acknowledgement of its request', async (kind, outcome) => {
    let acknowledge = (): void => {};
    const { bus, items, first, send } = await setUp(4, new Promise((resolve) => (acknowledge = resolve)));
    await send({ ...item(0), kind });
    expect(await Promise.allSettled([first])).toMatchObject([outcome]);
    acknowledge();
    await items.return?.();
    await bus.close();
  });

  it('fails if a frame is missing, and cancels the responder', async () => {
    const { bus, items, first, send, received } = await setUp();
    await send(item(0), item(2));
    await expect(first).rejects.toMatchObject({
      code: 'STREAM_BROKEN',
      retriable: true,
      detail: 'rows: frame 1 is missing; retry the request',
    });
    expect(await items.next()).toEqual({ done: true, value: undefined });
    await until('the responder is cancelled', () => received().includes('cancel mine'));
    await bus.close();
  });

  it('ignores duplicate frames', async () => {
    const { bus, items, first, send } = await setUp();
    await send(item(0), item(0), item(1), item(0), item(1), { kind: 'end', sequence: 2 });
    expect(await first).toEqual({ done: false, value: 'row 0' });
    expect(await items.next()).toEqual({ done: false, value: 'row 1' });
    expect(await items.next()).toEqual({ done: true, value: undefined });
    await bus.close();
  });

  it('fails if the responder exceeds its credit', async () => {
    const { bus, items, first, send } = await setUp(2);
    await send(...[0, 1, 2, 3, 4, 5].map((sequence) => item(sequence)));
    const reading = first.then(async () => {
      for await (const each of items) expect(each).toMatch(/^row /);
    });
    await expect(reading).rejects.toMatchObject({
      code: 'STREAM_BROKEN',
      detail: expect.stringContaining('the sender exceeded its credit'),
    });
    await bus.close();
  });

  it('reads from the first of two responders, and cancels the other', async () => {
    const { bus, items, first, send, received } = await setUp();
    await send(item(0), item(0, 'other'), item(1, 'other'), item(1), { kind: 'end', sequence: 2 });
    expect(await first).toEqual({ done: false, value: 'row 0' });
    expect(await items.next()).toEqual({ done: false, value: 'row 1' });
    expect(await items.next()).toMatchObject({ done: true });
    await until('the other responder is cancelled', () => received().includes('cancel other'));
    expect(received()).not.toContain('cancel mine');
    await bus.close();
  });

  it('grants more credit when half of the window is read', async () => {
    const { bus, items, first, send, received } = await setUp(4);
    await send(item(0), item(1), item(2), item(3));
    await first;
    expect(received()).toEqual([]);
    await items.next();
    await until('credit has arrived', () => received().length > 0);
    expect(received()).toEqual(['credit mine 6']);
    await items.return?.();
    await bus.close();
  });

  it('ends on return(), and counts late frames', async () => {
    const { bus, items, first, send, received } = await setUp();
    await send(item(0), item(1));
    await first;
    await items.return?.();
    await until('the responder is cancelled', () => received().includes('cancel mine'));
    expect(bus.health().openStreams).toBe(0);
    await send(item(2));
    await until('the late frame is counted', () => bus.health().lateReplies === 1);
    await bus.close();
  });
});
