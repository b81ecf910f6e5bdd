import 'reflect-metadata';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { Injectable } from '@nestjs/common';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import {
  InMemorySpanExporter,
  NodeTracerProvider,
  type ReadableSpan,
  SimpleSpanProcessor,
  conventions,
} from '../../../../test/peers/opentelemetry.js';
import { wrapEngine } from '@trunkline/bus/engine';
import { memory } from '@trunkline/engine-memory';
import { silentLogger, utf8 } from '@trunkline/kernel';
import { until } from '@trunkline/test-support';
import {
  Bus,
  type BusEngine,
  Reject,
  Respond,
  Subscribe,
  TrunklineModule,
  Work,
  call,
  combined,
  every,
  fixed,
  json,
  queue,
  topic,
} from '../index.js';
import { ATTRIBUTE } from './attributes.js';

const Placed = topic('orders.placed', json<string>());
const Send = queue('email.send', json<string>(), { retry: { attempts: 2, backoff: fixed(1) } });
const Note = topic('notes', json<string>());
const Price = call('price.of', { request: json<string>(), reply: json<number>(), timeoutMs: 5_000 });
const Count = call.stream('count.to', { request: json<number>(), item: json<number>(), timeoutMs: 5_000 });

@Injectable()
class Shop {
  constructor(private readonly bus: Bus) {}

  @Subscribe(Placed)
  async onOrder(to: string): Promise<void> {
    await this.bus.enqueue(Send, to);
  }

  @Work(Send)
  send(to: string): void {
    if (to === 'invalid') throw new TypeError('no such address');
  }

  @Subscribe(Note, { batch: { size: 2, waitMs: 60_000 }, order: 'none' })
  async onNotes(notes: string[]): Promise<void> {
    await this.bus.enqueue(Send, notes.join());
  }

  @Respond(Price)
  async price(product: string): Promise<number> {
    await this.bus.enqueue(Send, product);
    return product.length;
  }

  @Respond(Count)
  async *count(to: number): AsyncGenerator<number> {
    for (let at = 1; at <= to; at++) yield at;
    await this.bus.enqueue(Send, 'counted');
  }
}

const spans = new InMemorySpanExporter();
const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(spans)] });
let app: TestingModule;
let bus: Bus;
let engine: BusEngine;

async function start(traces?: boolean, given: BusEngine = memory()): Promise<void> {
  engine = given;
  app = await Test.createTestingModule({
    imports: [TrunklineModule.forRoot({ service: 'shop', engine, ...(traces !== undefined && { traces }) })],
    providers: [Shop],
  }).compile();
  await app.init();
  bus = app.get(Bus);
}

/** Waits until spans with these names have ended, and returns all spans by name. */
async function ended(...names: readonly string[]): Promise<Record<string, ReadableSpan>> {
  const found = await until(`spans ${names.join(', ')}`, () => {
    const all = new Map(spans.getFinishedSpans().map((span) => [span.name, span]));
    return names.every((name) => all.has(name)) && all;
  });
  return Object.fromEntries(found);
}

function parentOf(span: ReadableSpan | undefined): string | undefined {
  const id = span?.parentSpanContext?.spanId;
  return spans.getFinishedSpans().find((other) => other.spanContext().spanId === id)?.name;
}

afterEach(async () => {
  await app.close();
  spans.reset();
});

describe('without an SDK', () => {
  it('a pending send does not keep its object alive', async () => {
    const Orders = topic('orders', json<object>());
    const inner = memory();
    let [stalled, resume] = [Promise.resolve(), (): void => {}];
    await start(true, wrapEngine(inner, { publish: (...given) => stalled.then(() => inner.publish(...given)) }));
    await bus.publish(Orders, {});
    stalled = new Promise((resolve) => (resume = resolve));
    const objects = Array.from({ length: 20 }, () => new WeakRef({}));
    const sends = objects.map((each) => bus.publish(Orders, each.deref()!));
    await new Promise(setImmediate);
    setFlagsFromString('--expose-gc');
    (runInNewContext('gc') as () => void)();
    const alive = objects.filter((each) => each.deref() !== undefined).length;
    resume();
    await Promise.all(sends);
    expect(alive).toBeLessThan(3); // The runtime may still refer to the most recent one.
  });

  it('no span is created', async () => {
    await start();
    await bus.publish(Placed, 'ada');
    expect(await bus.request(Price, 'anvil')).toBe(5);
    expect(spans.getFinishedSpans()).toEqual([]);
  });
});

describe('with an SDK', () => {
  beforeAll(() => provider.register());
  afterAll(async () => {
    await provider.shutdown();
    trace.disable();
  });

  it('a span names the part of a combined engine that holds its channel', async () => {
    const named = (name: string) => wrapEngine(memory(), { name });
    await start(undefined, combined({ topics: named('kafka'), rest: named('redis') }));
    await bus.publish(Placed, 'ada');
    const names = ['process orders.placed', 'process email.send'];
    const all = await ended(...names);
    expect(names.map((name) => all[name]!.attributes[ATTRIBUTE.system])).toEqual(['kafka', 'redis']);
  });

  it.each([true, false])(
    'each run of a schedule has its own trace, as do its log line and report (jobStore: %s)',
    async (jobStore) => {
      const seen: Record<'runs' | 'logs' | 'reports', unknown[]> = { runs: [], logs: [], reports: [] };
      const record = (list: unknown[]) => (): void => void list.push(trace.getActiveSpan()?.spanContext().traceId);
      const logger = { ...silentLogger, error: record(seen.logs) };
      const observer = { messageFailed: record(seen.reports) };
      const imports = [TrunklineModule.forRoot({ service: 'shop', engine: memory({ jobStore }), logger, observer })];
      app = await (await Test.createTestingModule({ imports }).compile()).init();
      const schedule = app.get(Bus).schedule('sweep', every(1_000), () => {
        record(seen.runs)();
        throw new Reject('nothing to sweep');
      });
      await until('two runs have failed', () => seen.logs.length >= 2, 30_000);
      await schedule.close();
      const letters = spans.getFinishedSpans().filter(({ name }) => name.startsWith('dead_letter'));
      const runs = [...new Set(seen.runs)];
      expect(seen).toEqual({ runs, logs: runs, reports: runs });
      expect(letters.map((span) => span.spanContext().traceId)).toEqual(runs);
    },
    60_000,
  );

  it('one trace covers the first message and the last handler', async () => {
    await start();
    await bus.publish(Placed, 'ada');
    const all = await ended(
      'publish orders.placed',
      'process orders.placed',
      'enqueue email.send',
      'process email.send',
    );
    expect(parentOf(all['process email.send'])).toBe('enqueue email.send');
    expect(parentOf(all['enqueue email.send'])).toBe('process orders.placed');
    expect(parentOf(all['process orders.placed'])).toBe('publish orders.placed');
    expect(all['publish orders.placed']).toMatchObject({ kind: SpanKind.PRODUCER, parentSpanContext: undefined });
    expect(all['process orders.placed']).toMatchObject({
      kind: SpanKind.CONSUMER,
      attributes: {
        'messaging.system.name': 'memory',
        'messaging.destination.name': 'orders.placed',
        'messaging.operation.type': 'process',
        'messaging.consumer.group.name': 'orders.placed.shop',
        'messaging.message.id': all['publish orders.placed']?.attributes['messaging.message.id'],
      },
    });
  });

  it('a call has a client span and a server span, which is the parent of what the responder sends', async () => {
    await start();
    await bus.request(Price, 'anvil');
    const all = await ended('request price.of', 'respond price.of', 'process email.send');
    expect(all['request price.of']?.kind).toBe(SpanKind.CLIENT);
    expect(all['respond price.of']?.kind).toBe(SpanKind.SERVER);
    expect(parentOf(all['respond price.of'])).toBe('request price.of');
    expect(parentOf(all['enqueue email.send'])).toBe('respond price.of');
  });

  it('a stream’s generator runs in its span, which lasts until the last item', async () => {
    await start();
    const items: number[] = [];
    for await (const item of bus.requestStream(Count, 3)) items.push(item);
    expect(items).toEqual([1, 2, 3]);
    const all = await ended('request count.to', 'respond count.to', 'enqueue email.send');
    expect(parentOf(all['enqueue email.send'])).toBe('respond count.to');
  });

  it('records a repeat with its reason', async () => {
    await start();
    const Exports = queue('exports', json<number>());
    const first = bus.work(Exports, () => new Promise<void>(() => {}));
    await bus.enqueue(Exports, 1);
    await until('the job runs', () => first.health().inFlight === 1);
    await first.close(0);
    const second = bus.work(Exports, () => {});
    await until('it has run again', () => second.health().handled === 1);
    const repeats = spans.getFinishedSpans().filter(({ name }) => name === 'repeat exports');
    expect(repeats.map(({ attributes }) => attributes[ATTRIBUTE.repeatReason])).toEqual(['interrupted']);
  });

  it("a retry and a dead letter are in the message's trace", async () => {
    await start();
    await bus.enqueue(Send, 'invalid');
    const all = await ended('enqueue email.send', 'retry email.send', 'dead_letter email.send');
    const attempts = spans.getFinishedSpans().filter(({ name }) => name === 'process email.send');
    expect(attempts.map(({ status, attributes }) => [status.code, attributes[ATTRIBUTE.attempt]])).toEqual([
      [SpanStatusCode.ERROR, undefined],
      [SpanStatusCode.ERROR, 2],
    ]);
    expect(all['dead_letter email.send']?.attributes).toMatchObject({ 'error.type': 'TypeError' });
    expect(new Set(spans.getFinishedSpans().map((span) => span.spanContext().traceId)).size).toBe(1);
  });

  it.each([
    ['a given id', { id: 'job-42' }, true],
    ['a generated id', {}, true],
    ['a generated id on the log-based store, which has no kinds', {}, false],
  ])('every span of a job has its kind and its ids: %s', async (_, options, jobStore) => {
    await start(undefined, memory({ jobStore }));
    const Media = queue('media', json<number>(), { tracked: true, retry: { attempts: 2, backoff: fixed(1) } });
    const Resize = jobStore ? Media.jobKind('resize', json<number>()) : Media;
    bus.work(Resize, () => Promise.reject(new TypeError('too large')));
    const { id } = await bus.enqueue(Resize, 1, options);
    const names = ['enqueue media', 'process media', 'retry media', 'dead_letter media'];
    const all = await ended(...names);
    const attributes = {
      ...(jobStore && { 'trunkline.kind': 'resize' }),
      'trunkline.job_id': id,
      'messaging.message.id': String(all['enqueue media']!.attributes[ATTRIBUTE.messageId]),
    };
    expect(names.map((name) => ({ name, attributes: all[name]!.attributes }))).toMatchObject(
      names.map((name) => ({ name, attributes })),
    );
  });

  it('the spans of an event and of its batch have its declared kind', async () => {
    await start();
    const Orders = topic('orders', json<number>(), { kindHeader: 'type' });
    const Paid = Orders.eventKind('paid', json<number>());
    bus.subscribe(Paid, () => {}, { batch: { size: 1, waitMs: 1 } });
    await bus.publish(Paid, 1);
    const ofOrders = () => spans.getFinishedSpans().filter(({ name }) => name.endsWith(' orders'));
    await until('the send, the message and the batch', () => ofOrders().length === 3);
    expect(ofOrders().map(({ attributes }) => attributes[ATTRIBUTE.kind])).toEqual(['paid', 'paid', 'paid']);
  });

  it('the span of a routed call has no partition', async () => {
    await start();
    const Where = call('where', { request: json<null>(), reply: json<number>() });
    await bus.respond(Where, (_, { partition }) => partition).ready();
    await until('a routed call', async () => (spans.reset(), (await bus.request(Where, null)) === -1));
    expect(Object.keys((await ended('respond where'))['respond where']!.attributes)).not.toContain(ATTRIBUTE.partition);
  });

  it('a batch has its own trace, with a link to each of its messages', async () => {
    await start();
    await Promise.all([bus.publish(Note, 'a'), bus.publish(Note, 'b')]);
    await ended('enqueue email.send');
    const batch = await until('the batch', () => spans.getFinishedSpans().find(({ links }) => links.length > 0));
    const sent = spans.getFinishedSpans().filter(({ name }) => name === 'publish notes');
    expect(batch.attributes['messaging.batch.message_count']).toBe(2);
    expect(batch.links.map(({ context }) => context.spanId).toSorted()).toEqual(
      sent.map((span) => span.spanContext().spanId).toSorted(),
    );
  });

  it('a message continues the trace in its headers when no span is active', async () => {
    await start(true);
    const traceId = '0af7651916cd43dd8448eb211c80319c';
    await bus.publish(Placed, 'ada', {
      headers: { traceparent: `00-${traceId}-b7ad6b7169203331-01`, tracestate: 'a=1' },
    });
    const all = await ended('process email.send');
    expect(all['process email.send']?.spanContext().traceId).toBe(traceId);
    expect(all['process email.send']?.spanContext().traceState?.serialize()).toBe('a=1');
  });

  it('a late reply is in the trace of its request', async () => {
    await start();
    await bus.request(Price, 'anvil');
    const requestSpan = (await ended('request price.of'))['request price.of']!;
    const id = String(requestSpan.attributes['messaging.message.conversation_id']);
    const { traceId, spanId } = requestSpan.spanContext();
    const headers = { 'tl-correlation-id': id, traceparent: `00-${traceId}-${spanId}-01` };
    const partition = bus.health().inbox!.partition;
    const again = new Map(Object.entries(headers).map(([name, value]) => [name, utf8(value)]));
    await engine.publish([{ channel: 'shop.inbox', partition, value: null, headers: again }]);
    const all = await ended('late_reply shop.inbox');
    expect(parentOf(all['late_reply shop.inbox'])).toBe('request price.of');
  });

  it('nothing is traced with traces: false', async () => {
    await start(false);
    await bus.request(Price, 'anvil');
    expect(spans.getFinishedSpans()).toEqual([]);
  });
});

it('every attribute is defined by the conventions or starts with "trunkline."', () => {
  const names = new Set<unknown>(Object.values(conventions));
  const unknown = Object.values(ATTRIBUTE).filter((name) => !names.has(name) && !name.startsWith('trunkline.'));
  expect(unknown).toEqual([]);
});
