import { inspect } from 'node:util';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { SchemaRegistry as OtherClient, SchemaType } from '../../../test/peers/confluent-registry.js';
import { Bus, type BusOptions, bytes, call, fixed, queue, text, topic } from '@trunkline/bus';
import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { MockRegistry } from '../test/mock-registry.js';
import {
  LineMessage,
  ORDER_JSON,
  ORDER_V1,
  ORDER_V2,
  OrderMessage,
  SHOP_PROTO,
  decode,
  encode,
  record,
} from '../test/schemas.js';
import type { SchemaRegistryOptions } from './options.js';
import { schemaRegistry } from './schema-registry.js';

let server: MockRegistry;
let store: MemoryStore;
let buses: Bus[];
beforeEach(async () => {
  server = await new MockRegistry().start();
  store = new MemoryStore();
  buses = [];
});
afterEach(async () => {
  await Promise.all(buses.map((bus) => bus.close()));
  await server.close();
});

const order = { id: 'o1', total: 3 };
const registry = (options: Partial<SchemaRegistryOptions> = {}) => schemaRegistry({ url: server.url, ...options });
const other = () => new OtherClient({ host: server.url });
const addAvro = (subject: string, schema: unknown) => server.register(subject, { schema: JSON.stringify(schema) });
const addProto = (schema: string) => server.register('orders-value', { schema, schemaType: 'PROTOBUF' });
const framed = (id: number, ...body: number[]) => [0, 0, 0, 0, id, ...body];
/** The Protobuf encoding of `{ id: 'a' }`. */
const ID_A = [0x0a, 1, 0x61];

describe('with @kafkajs/confluent-schema-registry', () => {
  it.each([
    [SchemaType.AVRO, JSON.stringify(ORDER_V1), () => registry().avro(ORDER_V1), order],
    [SchemaType.JSON, JSON.stringify(ORDER_JSON), () => registry().jsonSchema(ORDER_JSON), order],
    [SchemaType.PROTOBUF, SHOP_PROTO, () => registry().protobuf(OrderMessage, { source: SHOP_PROTO }), { id: 'o1' }],
  ] as const)('exchanges %s in both directions', async (type, schema, codec, value) => {
    const { id } = await other().register({ type, schema } as never, { subject: 'theirs-value' });
    expect(await decode(codec(), await other().encode(id, value))).toMatchObject(value);
    expect(await other().decode(await encode(codec(), value))).toMatchObject(value);
  });
});

describe('Avro', () => {
  it('resolves older and newer data to the schema of the contract', async () => {
    const [v1, v2] = [registry().avro(ORDER_V1), registry().avro(ORDER_V2)];
    expect(await decode(v2, await encode(v1, order))).toEqual({ ...order, tags: ['none'] });
    expect(await decode(v1, await encode(v2, { ...order, tags: ['a'] }))).toEqual(order);
  });

  it('rejects data of a schema that it cannot resolve, or of another format', async () => {
    const codec = registry().avro(ORDER_V1);
    const unrelated = await encode(registry().avro(record('Order', { name: 'other', type: 'int' })), { other: 1 });
    await expect(decode(codec, unrelated)).rejects.toThrow(/DECODE_FAILED.*cannot read data of schema id 1/);
    await expect(decode(codec, await encode(registry().jsonSchema(ORDER_JSON), order))).rejects.toThrow('type is JSON');
    await expect(decode(codec, Buffer.from('{"id":1}'))).rejects.toThrow(/DECODE_FAILED.*wire format/);
    await expect(decode(codec, [0, 0])).rejects.toThrow(/DECODE_FAILED.*wire format/);
  });

  it('follows references, also of references', async () => {
    addAvro('money', record('Money', { name: 'cents', type: 'int' }));
    const line = JSON.stringify(record('Line', { name: 'price', type: 'shop.Money' }));
    server.register('line', { schema: line, references: [{ name: 'shop.Money', subject: 'money', version: 1 }] });
    const references = [{ name: 'shop.Line', subject: 'line', version: 1 }];
    const codec = () => registry().avro(record('Cart', { name: 'line', type: 'shop.Line' }), { references });
    const cart = { line: { price: { cents: 5 } } };
    const payload = await encode(codec(), cart);
    expect(await decode(codec(), payload)).toEqual(cart);
    server.subjects.delete('money');
    await expect(decode(codec(), payload)).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
  });

  it('names an invalid field without quoting its value', async () => {
    const error = await encode(registry().avro(ORDER_V1), { id: 'o1', total: 'private' }).catch((reason) => reason);
    expect(error).toMatchObject({ code: 'INVALID_PAYLOAD', details: [{ path: 'total' }] });
    expect(inspect(error)).not.toContain('private');
  });

  it.each(['null', 'int'])('rejects an array of %s that declares more items than it holds', async (items) => {
    const schema = { type: 'array', items };
    const payload = framed(addAvro('list', schema), 0x80, 0x80, 0x80, 0x01, 0);
    await expect(decode(registry().avro(schema), payload)).rejects.toThrow('the Avro data has');
  });

  it('reads every type inside a collection', async () => {
    const types = [
      'null',
      'boolean',
      'int',
      'long',
      'float',
      'double',
      'string',
      'bytes',
      { type: 'fixed', name: 'F', size: 2 },
      { type: 'enum', name: 'E', symbols: ['A', 'B'] },
      ['null', 'string'],
      { type: 'map', values: 'int' },
    ];
    const values = [null, true, -300, 2 ** 40, 0.5, 0.1, 'é', Buffer.of(1), Buffer.of(1, 2), 'B', 'x', { k: 1 }];
    const item = record('Item', ...types.map((type, index) => ({ name: `f${index}`, type })));
    const codec = registry().avro({ type: 'array', items: item });
    const value = Object.fromEntries(values.map((each, index) => [`f${index}`, each]));
    expect(await decode(codec, await encode(codec, [value, value]))).toEqual([value, value]);
  });

  it('writes top-level bytes without a length', async () => {
    const codec = registry().avro('bytes');
    expect([...(await encode(codec, Buffer.of(7, 8)))]).toEqual(framed(1, 7, 8));
    expect(await decode(codec, framed(1, 7, 8))).toEqual(Buffer.of(7, 8));
  });
});

describe('Protobuf', () => {
  it('writes message indexes, and registers imports as references', async () => {
    expect([...(await encode(registry().protobuf(OrderMessage), { id: 'a' }))]).toEqual(framed(2, 0, ...ID_A));
    const line = await encode(registry().protobuf(LineMessage), { id: 'a' });
    expect([...line]).toEqual(framed(2, 4, 2, 0, ...ID_A));
    expect(await decode(registry().protobuf(LineMessage), line)).toMatchObject({ id: 'a' });
    expect(server.schemas[1]?.references).toEqual([
      { name: 'common/money.proto', subject: 'common/money.proto', version: 1 },
    ]);
  });

  it("reads indexes against the writer's text, with or without map entries", async () => {
    const id = addProto(SHOP_PROTO);
    const codec = registry().protobuf(LineMessage);
    expect(await decode(codec, framed(id, 4, 2, 0, ...ID_A))).toMatchObject({ id: 'a' });
    expect(await decode(codec, framed(id, 4, 2, 2, ...ID_A))).toMatchObject({ id: 'a' });
    await expect(decode(codec, framed(id, 0, ...ID_A))).rejects.toThrow('is a shop.Order, but the contract expects');
    await expect(decode(codec, framed(id, 2, 18, ...ID_A))).rejects.toThrow('invalid message indexes');
  });

  it('takes its indexes from the latest version', async () => {
    const before = Array.from({ length: 70 }, (_, index) => `message M${index} {}`).join('\n');
    const id = addProto(`package shop; ${before} message Order { string id = 1; }`);
    const codec = registry().protobuf(OrderMessage, { useLatestVersion: true });
    const payload = await encode(codec, { id: 'a' });
    expect([...payload]).toEqual(framed(id, 2, 0x8c, 0x01, ...ID_A));
    expect(await decode(codec, payload)).toMatchObject({ id: 'a' });
  });
});

describe('JSON Schema', () => {
  it('validates in both directions, through references', async () => {
    const $schema = 'https://json-schema.org/draft/2020-12/schema';
    server.register('id', { schema: JSON.stringify({ $schema, type: 'string' }), schemaType: 'JSON' });
    const references = [{ name: 'id.json', subject: 'id', version: 1 }];
    const codec = registry().jsonSchema({ $schema, properties: { id: { $ref: 'id.json' } } }, { references });
    const invalid = { code: 'INVALID_PAYLOAD', details: [{ path: 'id', message: 'must be string' }] };
    expect(await decode(codec, await encode(codec, order))).toEqual(order);
    await expect(encode(codec, { id: 1 })).rejects.toMatchObject(invalid);
    await expect(decode(codec, framed(2, ...Buffer.from('{"id":1}')))).rejects.toMatchObject(invalid);
  });
});

it('describes a JSON Schema payload for AsyncAPI', () => {
  const { $schema: _, ...document } = ORDER_JSON;
  expect(topic('orders', registry().jsonSchema(ORDER_JSON)).codec.jsonSchema?.()).toEqual(document);
});

describe('the registry', () => {
  it.each([
    ['topic', 'orders-value'],
    ['record', 'shop.Order'],
    ['topic-record', 'orders-shop.Order'],
    [({ topic: name }: { topic: string }) => `a/b?${name}`, 'a/b?orders'],
  ] as const)('gets the subject of strategy %#', async (subject, expected) => {
    await encode(registry().avro(ORDER_V1, { subject }), order);
    expect([...server.subjects.keys()]).toEqual([expected]);
  });

  it('is not changed without autoRegister', async () => {
    const codec = registry().avro(ORDER_V1, { autoRegister: false });
    await expect(encode(codec, order)).rejects.toThrow(/ENCODE_FAILED.*not registered under the subject orders-value/);
    addAvro('orders-value', ORDER_V2);
    const id = addAvro('orders-value', ORDER_V1);
    expect((await encode(codec, order)).readInt32BE(1)).toBe(id);
  });

  it('gets one request for each id, and the cache drops the oldest', async () => {
    const codec = registry({ maxCachedSchemas: 2 }).avro('int');
    for (const doc of 'abc') addAvro('n', { type: 'int', doc });
    await Promise.all([1, 1, 1].map((id) => decode(codec, framed(id, 2))));
    for (const id of [2, 1, 3, 2, 1]) await decode(codec, framed(id, 2));
    expect(server.requests.map((request) => request.at(-1))).toEqual(['1', '2', '3', '1']);
  });

  it.each([
    [[500, { error_code: 50001 }], 'HTTP 500'],
    [[429, {}, { 'retry-after': '3600' }], 'HTTP 429'],
    [[401, {}], 'login was rejected'],
    [[403, { error_code: 40301 }], 'access was denied'],
    [[404, 'a proxy'], 'HTTP 404'],
    [[302, {}], 'HTTP 302'],
    [[200, 'a login page'], 'not from a schema registry'],
    ['reset', 'the request failed'],
    ['hang', 'no response within 20 ms'],
  ] as const)('is unavailable when it responds with %j', async (response, message) => {
    server.intercept = () => response;
    const codec = registry(response === 'hang' ? { timeoutMs: 20 } : {}).avro('int');
    const expected = { code: 'STORE_UNAVAILABLE', message: expect.stringContaining(message) };
    await expect(decode(codec, framed(1, 2))).rejects.toMatchObject(expected);
    await expect(encode(codec, 1)).rejects.toMatchObject(expected);
  });

  it.each([
    [{ username: 'u', password: 'hunter2' }, 'Basic dTpodW50ZXIy'],
    [{ token: 'hunter2' }, 'Bearer hunter2'],
    [{ token: async () => 'hunter2' }, 'Bearer hunter2'],
  ])('receives credentials %#, which no error shows', async (auth, header) => {
    server.intercept = ({ headers }) => (headers.authorization === header ? undefined : [401, {}]);
    const codec = registry({ auth }).avro('int');
    expect([...(await encode(codec, 1))]).toEqual(framed(1, 2));
    server.intercept = () => [500, { message: `failed for hunter2 with ${header}` }];
    const shown = inspect([await encode(codec, 1).catch((reason) => reason), codec], { depth: null });
    expect(shown).toContain('failed for [hidden]');
    expect(shown).not.toMatch(/hunter2|dTpodW50ZXIy/);
  });

  it('shows no secret of an invalid option', async () => {
    const attempts = [
      { url: server.url.replace('//', '//u:hunter2@') },
      { auth: { token: 'hunter2\n' } },
      { auth: { token: () => 'hunter2\nx' } },
      { auth: { token: () => Promise.reject(new Error('hunter2')) } },
      { headers: { key: 'hunter2\nx' } },
    ].map(async (options) => await encode(registry(options).avro('int'), 1));
    const shown = (await Promise.allSettled(attempts)).map((result) => inspect(result, { depth: null }));
    expect(shown.filter((each) => !/MISUSE|auth\.token/.test(each) || each.includes('hunter2'))).toEqual([]);
  });

  it('rejects an invalid schema when the contract is defined', () => {
    expect(() => registry().avro({ type: 'nothing' })).toThrow(/MISUSE.*schema is invalid/);
    expect(() => registry().jsonSchema({ type: 'nothing' })).toThrow(/MISUSE.*schema is invalid/);
    expect(() => topic('t', registry().avro('int', { subject: 'record' }))).toThrow('needs a schema with a name');
  });
});

describe('the bus', () => {
  const busOf = (service: string, options: Partial<BusOptions> = {}): Bus => {
    const engine = new MemoryEngine({ store });
    Object.assign(engine.capabilities, { retriableStart: true });
    buses.push(new Bus({ service, engine, clock: nodeClock, random: nodeRandom, ...options }));
    return buses.at(-1)!;
  };
  const started = async (service: string): Promise<Bus> => {
    await busOf(service).start();
    return buses.at(-1)!;
  };
  const orders = (schema: object = ORDER_V1) => topic('orders', registry().avro(schema), { partitions: 1 });
  const once = { retry: { attempts: 1, backoff: fixed(1) } };
  const deadLetters = async (bus: Bus, group: string) => {
    const letters = [];
    for await (const letter of bus.deadLetters(group).list()) letters.push(letter);
    return letters;
  };

  it('keeps the order of sends that wait for the schema id', async () => {
    const [bus, Orders] = [await started('shop'), orders()];
    const totals = Array.from({ length: 50 }, (_, index) => index);
    await Promise.all(totals.map((total) => bus.publish(Orders, { id: 'o', total })));
    const stored = [];
    for await (const { payload } of bus.history(Orders)) stored.push(payload);
    expect(stored).toEqual(totals.map((total) => ({ id: 'o', total })));
    expect(server.requests.filter((request) => request.startsWith('POST'))).toHaveLength(1);
  });

  it('lets no send overtake those that waited for a codec, and limits how many wait', async () => {
    const bus = busOf('shop', { limits: { maxPendingSends: 30 } });
    let release = (): void => {};
    const prepared = new Promise<void>((resolve) => (release = resolve));
    const built: string[] = [];
    const encodeText = (value: string) => (built.push(value), Buffer.from(value));
    const Notes = topic('notes', { ...text(), encode: encodeText, prepare: () => prepared });
    const notes = Array.from({ length: 20 }, (_, index) => String(index));
    const sends = [bus.prepared.create(Notes, 'first')];
    release();
    for (const note of notes) {
      sends.push(bus.prepared.create(Notes, note));
      await Promise.resolve();
    }
    await Promise.all(sends);
    expect(built).toEqual(['first', ...notes]);

    const Stuck = topic('stuck', { ...text(), prepare: () => new Promise(() => {}) });
    for (let count = 0; count < 30; count++) void bus.prepared.create(Stuck, 'waits');
    await expect(bus.prepared.create(Stuck, 'rejected')).rejects.toMatchObject({ code: 'OVERLOADED' });
  });

  it.each([false, true])('holds messages while the login is rejected (batch: %s)', async (isBatch) => {
    await (await started('shop')).publish(orders(), order);
    server.intercept = () => [401, {}];
    const bus = busOf('billing');
    const seen: unknown[] = [];
    if (isBatch)
      bus.subscribe(orders(ORDER_V2), (all) => void seen.push(...all), { ...once, batch: { size: 5, waitMs: 1 } });
    else bus.subscribe(orders(ORDER_V2), (one) => void seen.push(one), once);
    await bus.start();
    await until('the handler is blocked', () => JSON.stringify(bus.health().lanes).includes('login was rejected'));
    expect(bus.health().status).toBe('down');
    server.intercept = undefined;
    await until('it has recovered', () => seen.length > 0 && bus.health().status === 'up');
    expect(seen).toEqual([{ ...order, tags: ['none'] }]);
    expect(await deadLetters(bus, 'orders.billing')).toEqual([]);
    expect(server.subjects.get('orders-value')).toHaveLength(1);
  });

  it('uses no attempt of a handler whose own send meets an outage', async () => {
    const [bus, Orders, Place] = [busOf('shop'), orders(), queue('place', text(), once)];
    let isSent = false;
    bus.work(Place, () => bus.publish(Orders, order).then(() => void (isSent = true)));
    server.intercept = () => (server.requests.length === 1 ? [503, {}] : undefined);
    await bus.start();
    await bus.enqueue(Place, 'go');
    await until('the event is sent', () => isSent, 5_000);
    expect(await deadLetters(bus, 'place.workers')).toEqual([]);
  });

  it('reads messages without a content type, and dead-letters an unknown id', async () => {
    const payload = await other().encode(addAvro('orders-value', ORDER_V1), order);
    const bus = busOf('billing');
    const seen: unknown[] = [];
    bus.subscribe(orders(), (one) => void seen.push(one), { order: 'partition' });
    await bus.start();
    const values = [Uint8Array.from(framed(99, 0)), payload];
    await bus.prepared.send(values.map((value) => ({ message: { channel: 'orders', value, headers: new Map() } })));
    await until('the valid one is handled', () => seen.length > 0);
    expect(seen).toEqual([order]);
    const letters = await deadLetters(bus, 'orders.billing');
    expect(letters.map(({ value }) => [...value!])).toEqual([framed(99, 0)]);
    expect(inspect(letters, { depth: null })).toContain('schema id 99');
    expect(bus.health().status).toBe('up');
  });

  it('skips no record of a table or history during an outage', async () => {
    await (await started('shop')).publish(orders(), order, { key: 'k' });
    server.intercept = () => [503, {}];
    const [bus, Orders] = [await started('billing'), orders()];
    const table = bus.table(Orders);
    await expect(table.ready()).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
    await expect(bus.history(Orders).next()).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
    expect(bus.health()).toMatchObject({ status: 'down', reason: expect.stringContaining('HTTP 503') });
    server.intercept = undefined;
    await table.ready();
    expect(table.get('k')).toEqual(order);
  });

  it('recovers its health after a failed send without further traffic', async () => {
    const bus = await started('shop');
    server.intercept = () => 'reset';
    await expect(bus.publish(orders(), order)).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE', retriable: true });
    expect(bus.health().status).toBe('down');
    server.intercept = undefined;
    await until('health is up', () => bus.health().status === 'up', 5_000);
  });

  it('prepares every codec of calls and job results', async () => {
    const int = registry().avro<number>('int');
    const Double = call('double', { request: int, reply: int });
    const Count = call.stream('count', { request: int, item: int });
    const Sum = call.upload('sum', { request: bytes(), part: int, reply: int });
    const Negate = queue('negate', int, { tracked: true, result: int });
    const bus = busOf('math', { validateOnSend: true });
    bus.respond(Double, (value) => value * 2);
    bus.respondStream(Count, (value) => [value]);
    bus.respondUpload(Sum, async (_, { parts }) => {
      let sum = 0;
      for await (const part of parts) sum += part;
      return sum;
    });
    bus.work(Negate, (value) => -value);
    await bus.start();
    expect([...server.subjects.keys()].toSorted()).toEqual([
      'count-item',
      'double-reply',
      'negate-result',
      'sum-reply',
    ]);
    expect(await bus.request(Double, 2)).toBe(4);
    for await (const item of bus.requestStream(Count, 7)) expect(item).toBe(7);
    expect(await bus.upload(Sum, Uint8Array.of(), [1, 2])).toBe(3);
    expect(await bus.job(Negate, (await bus.enqueue(Negate, 5)).id).result()).toBe(-5);
    expect(server.subjects.size).toBe(8);
  });

  it('fails to start with an incompatible schema', async () => {
    server.intercept = () => [409, { error_code: 409, message: 'READER_FIELD_MISSING_DEFAULT_VALUE' }];
    const bus = busOf('shop');
    bus.declare([orders()]);
    await expect(bus.start()).rejects.toThrow(/ENCODE_FAILED.*incompatible.*orders-value.*READER_FIELD/);
  });

  it('waits for the registry in a background start', async () => {
    server.intercept = () => (server.requests.length === 1 ? [503, {}] : undefined);
    const bus = busOf('shop', { connectInBackground: true });
    bus.declare([orders()]);
    await bus.start();
    await until('it is running', () => bus.health().status === 'up', 5_000);
    expect(server.subjects.has('orders-value')).toBe(true);
  });
});
