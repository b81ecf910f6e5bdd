import { create, createFileRegistry, toBinary } from '@bufbuild/protobuf';
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { Bus, topic, topicPattern } from '@trunkline/bus';
import { MemoryEngine } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { MockRegistry } from '../test/mock-registry.js';
import { OrderMessage, decode, encode, record } from '../test/schemas.js';
import { schemaRegistry } from './schema-registry.js';

let server: MockRegistry;
beforeEach(async () => {
  server = await new MockRegistry().start();
});
afterEach(() => server.close());

const registry = () => schemaRegistry({ url: server.url });
const ints = (name: string, ...fields: string[]) =>
  record(name, ...fields.map((each) => ({ name: each, type: 'int' })));

describe('contexts', () => {
  const subject = ({ topic: name }: { topic: string }) => (name === 'plain' ? name : `:.team:${name}`);
  const order = { quantity: 2, cents: 1999 };
  const schema = ints('Order', 'quantity', 'cents');
  beforeEach(() => void server.register('plain', { schema: JSON.stringify(ints('Order', 'cents', 'quantity')) }));

  it('give one id a different schema for each contract of a codec', async () => {
    const codec = registry().avro(schema, { subject });
    const payload = await encode(codec, order);
    expect(await decode(topic('plain', codec).codec, payload)).toEqual({ quantity: 1999, cents: 2 });
    expect(await decode(topic('orders', codec).codec, payload)).toEqual(order);
  });

  it('apply to the topics of a pattern', async () => {
    const codec = registry().avro(schema, { subject });
    const bus = new Bus({ service: 'shop', engine: new MemoryEngine(), clock: nodeClock, random: nodeRandom });
    const seen: unknown[] = [];
    bus.subscribe(topicPattern(/^orders$/, codec, { refreshMs: 10 }), (one) => void seen.push(one), {
      from: 'earliest',
    });
    try {
      await bus.start();
      await bus.publish(topic('orders', codec), order);
      await until('it is handled', () => seen.length > 0);
      expect(seen).toEqual([order]);
    } finally {
      await bus.close();
    }
  });

  it('are searched as a whole if the subject lacks the id, but never left', async () => {
    const codec = registry().avro(schema, { subject });
    const payload = await encode(codec, order);
    server.intercept = ({ url }) => (url!.endsWith('copies') ? [404, { error_code: 40403 }] : undefined);
    expect(await decode(topic('copies', codec).codec, payload)).toEqual(order);
    const other = topic('orders', registry().avro(schema, { subject: () => ':.other:orders' }));
    await expect(decode(other.codec, payload)).rejects.toThrow(/DECODE_FAILED.*context :.other:/);
  });

  it('contain the references of their schemas', async () => {
    server.context(':.team:').register(':.team:plain', { schema: JSON.stringify(schema) });
    const references = [{ name: 'shop.Order', subject: 'plain', version: 1 }];
    const codec = registry().avro(record('Cart', { name: 'order', type: 'shop.Order' }), { subject, references });
    const small = { order: { quantity: 1, cents: 2 } };
    expect([...(await encode(codec, small, 'plain')).subarray(5)]).toEqual([4, 2]);
    const payload = await encode(codec, small);
    expect([...payload.subarray(5)]).toEqual([2, 4]);
    expect(await decode(topic('orders', codec).codec, payload)).toEqual(small);
  });

  it('receive Protobuf imports', async () => {
    await encode(registry().protobuf(OrderMessage, { subject }), { id: 'a' });
    expect([...server.context(':.team:').subjects.keys()]).toEqual([':.team:common/money.proto', ':.team:orders']);
  });
});

describe('JSON Schema', () => {
  const draft = (number: string) => `http://json-schema.org/draft-${number}/schema#`;
  const add = (name: string, schema: object, references: ReturnType<typeof add>[] = []) => {
    server.register(name, { schema: JSON.stringify(schema), schemaType: 'JSON', references });
    return { name, subject: name, version: 1 };
  };
  const invalidAt = (path: string) => ({ code: 'INVALID_PAYLOAD', details: [{ path }] });

  it.each([
    [{ $id: 'http://shop.example/v1/order.json' }, {}],
    [{ $id: 'http://shop.example/v1/order.json' }, { $id: 'http://shop.example/v1/parts/product.json' }],
    [{ $id: 'http://shop.example/v1/order.json' }, { $id: 'http://other.example/product.json' }],
    [{ $id: 'order.json' }, { $id: 'product.json' }],
    [{}, {}],
    [{ $schema: draft('04'), id: 'http://shop.example/order.json' }, { $schema: draft('04') }],
    [{ $schema: 'https://json-schema.org/draft/2020-12/schema' }, { $schema: draft('07') }],
  ])('resolves relative references under %j and %j', async (root, nested) => {
    const sku = add('../sku.json', { definitions: { sku: { type: 'string' } } });
    const product = { ...nested, properties: { sku: { $ref: '../sku.json#/definitions/sku' } } };
    const references = [add('parts/product.json', product, [sku])];
    const schema = { ...root, properties: { product: { $ref: 'parts/product.json' } } };
    const codec = registry().jsonSchema(schema, { references });
    expect(await decode(codec, await encode(codec, { product: { sku: 'a' } }))).toEqual({ product: { sku: 'a' } });
    await expect(encode(codec, { product: { sku: 1 } })).rejects.toMatchObject(invalidAt('product.sku'));
  });

  it.each([
    [draft('04'), { minimum: 0, exclusiveMinimum: true }],
    [draft('06'), { exclusiveMinimum: 0 }],
    ['https://json-schema.org/draft-07/schema', { exclusiveMinimum: 0 }],
  ])('validates %s', async ($schema, total) => {
    const codec = registry().jsonSchema({ $schema, properties: { total } });
    expect(await decode(codec, await encode(codec, { total: 1 }))).toEqual({ total: 1 });
    await expect(encode(codec, { total: 0 })).rejects.toMatchObject(invalidAt('total'));
  });

  it.each([
    ['a.json', undefined, 'register version 1 of the subject a.json'],
    ['b.json', {}, "can't resolve reference b.json"],
    ['a.json', { $schema: 'https://json-schema.org/draft/2020-12/schema' }, 'has a later draft'],
  ])('fails a send permanently, and holds messages, if %s is unusable (%j)', async ($ref, referenced, message) => {
    const payload = await encode(registry().jsonSchema({}), {});
    if (referenced !== undefined) add('a.json', referenced);
    const codec = registry().jsonSchema({ $ref }, { references: [{ name: 'a.json', subject: 'a.json', version: 1 }] });
    const permanent = { code: 'ENCODE_FAILED', retriable: false, message: expect.stringContaining(message) };
    await expect(encode(codec, {})).rejects.toMatchObject(permanent);
    await expect(decode(codec, payload)).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
  });

  it('fails a send permanently if the latest version is invalid', async () => {
    add('orders-value', { type: 'nothing' });
    const codec = registry().jsonSchema({}, { useLatestVersion: true });
    await expect(encode(codec, {})).rejects.toMatchObject({ code: 'ENCODE_FAILED', retriable: false });
  });
});

it.each([
  ['map<string, string> labels = 1;', 0],
  ['message LabelsEntry { option map_entry = true; }', 2],
])('writes the Protobuf index that a message has in the stored text, after %s', async (declaration, index) => {
  const nestedType = [{ name: 'LabelsEntry', options: { mapEntry: true } }, { name: 'Line' }];
  const file = create(FileDescriptorProtoSchema, {
    name: 'cart.proto',
    syntax: 'proto3',
    messageType: [{ name: 'Cart', nestedType }],
  });
  const Line = createFileRegistry(file, () => undefined).getMessage('Cart.Line')!;
  const stored = { schemaType: 'PROTOBUF', schema: `message Cart { ${declaration} message Line {} }` };
  server.intercept = ({ method }) => (method === 'GET' ? [200, stored] : undefined);
  expect([...(await encode(registry().protobuf(Line), {})).subarray(5)]).toEqual([4, 0, index]);
});

describe('sibling Protobuf messages after a map field', () => {
  const nestedType = [{ name: 'LabelsEntry', options: { mapEntry: true } }, { name: 'Added' }, { name: 'Removed' }];
  const file = create(FileDescriptorProtoSchema, {
    name: 'cart.proto',
    syntax: 'proto3',
    messageType: [{ name: 'Cart', nestedType }],
  });
  const types = createFileRegistry(file, () => undefined);
  const text = (map: string) => `message Cart { ${map} message Added {} message Removed {} }`;
  const descriptor = Buffer.from(toBinary(FileDescriptorProtoSchema, file)).toString('base64');

  it.each([
    ['a map field', text('map<string, string> labels = 1;'), { Added: [0], Removed: [2] }],
    ['a declared entry', text('message LabelsEntry { option map_entry = true; }'), { Added: [1], Removed: [2] }],
    ['a descriptor', descriptor, { Added: [0, 1], Removed: [2] }],
  ])('never share an index if the registry stores %s', async (_, schema, expected) => {
    server.intercept = () => [200, { schemaType: 'PROTOBUF', schema }];
    const accepted = { Added: [] as number[], Removed: [] as number[] };
    for (const [name, indexes] of Object.entries(accepted)) {
      const codec = registry().protobuf(types.getMessage(`Cart.${name}`)!);
      for (const index of [0, 1, 2, 3]) {
        await decode(codec, [0, 0, 0, 0, 1, 4, 0, index * 2]).then(
          () => indexes.push(index),
          (error: unknown) => expect(error).toMatchObject({ code: 'DECODE_FAILED' }),
        );
      }
    }
    expect(accepted).toEqual(expected);
  });
});
