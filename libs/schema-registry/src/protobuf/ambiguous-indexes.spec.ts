import { create, createFileRegistry } from '@bufbuild/protobuf';
import { FieldDescriptorProto_Type, FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt';
import { describe, expect, it } from '@jest/globals';
import { bytes, topic } from '@trunkline/bus';
import { BusWorld } from '@trunkline/test-support';
import type { ProtobufOptions } from '../options.js';
import type { RegisteredSchema, RegistryClient } from '../registry-client.js';
import { registryCodec } from '../registry-codec.js';
import { protobufFormat } from './protobuf-format.js';

const { STRING, INT32 } = FieldDescriptorProto_Type;
const sku = { name: 'sku', number: 1, type: STRING };
const nestedType = [
  { name: 'LabelsEntry', options: { mapEntry: true } },
  { name: 'Added', field: [sku, { name: 'count', number: 2, type: INT32 }] },
  { name: 'Removed', field: [sku, { name: 'reason', number: 2, type: STRING }] },
];
const file = { name: 'cart.proto', syntax: 'proto3', messageType: [{ name: 'Cart', nestedType }] };
const types = createFileRegistry(create(FileDescriptorProtoSchema, file), () => undefined);

// Index 1 is Removed for Java, and Added for a client that counts the map's entry.
const STORED = `syntax = "proto3";
message Cart {
  map<string, string> labels = 1;
  message Added { string sku = 1; int32 count = 2 [deprecated = true]; }
  message Removed { option deprecated = true; string sku = 1; oneof cause { string reason = 2; } }
}`;
const ONLY_SKU = [0x0a, 1, 0x61];
const ADDED = [...ONLY_SKU, 0x10, 3];
const REMOVED = [...ONLY_SKU, 0x12, 1, 0x62];

const formatOf = (name: string, options: ProtobufOptions = {}) =>
  protobufFormat({} as RegistryClient, types.getMessage(`Cart.${name}`)!, options);

async function read(name: string, body: Iterable<number>, options?: ProtobufOptions, schema = STORED) {
  const decode = await formatOf(name, options).decoder({ schema } as RegisteredSchema, undefined);
  return decode(Buffer.from([...body]));
}
const at = (index: number, fields: number[]) => [4, 0, 2 * index, ...fields];

describe('an index that names two messages', () => {
  it('is read as the one that has the fields of the payload', async () => {
    expect(await read('Removed', at(1, REMOVED))).toMatchObject({ sku: 'a', reason: 'b' });
    expect(await read('Added', at(1, ADDED))).toMatchObject({ sku: 'a', count: 3 });
  });

  it('is not read as the other one', async () => {
    await expect(read('Removed', at(1, ADDED))).rejects.toThrow('is a Cart.Added');
    await expect(read('Added', at(1, REMOVED))).rejects.toThrow('is a Cart.Removed');
  });

  it.each(['Added', 'Removed'])('is rejected by %s if the payload fits both', async (name) => {
    await expect(read(name, at(1, ONLY_SKU))).rejects.toThrow(/Cart\.Added or a Cart\.Removed.*countsMapEntries/);
  });

  it.each([
    [false, 'Removed', 'Added'],
    [true, 'Added', 'Removed'],
  ])('with countsMapEntries: %p is read as %s', async (countsMapEntries, name, other) => {
    expect(await read(name, at(1, ONLY_SKU), { countsMapEntries })).toMatchObject({ sku: 'a' });
    await expect(read(other, at(1, ONLY_SKU), { countsMapEntries })).rejects.toThrow(`is a Cart.${name}`);
  });

  it('is read without an option if this codec wrote it', async () => {
    const encode = await formatOf('Removed').encoder({ schema: STORED } as RegisteredSchema, 'carts-value');
    expect(await read('Removed', encode({ sku: 'a' }))).toMatchObject({ sku: 'a' });
    await expect(read('Added', encode({ sku: 'a' }))).rejects.toThrow('is a Cart.Removed');
  });

  it.each([[[0x0a, 9]], [[0x80]], [[0x0f]]])('is rejected with the malformed payload %j', async (fields) => {
    await expect(read('Removed', at(1, fields))).rejects.toThrow('[DECODE_FAILED]');
  });
});

it('allows for a registry that has moved map fields before the nested messages', async () => {
  // The writer's file declares First, a map, Added, a map and Removed, so Added has the index 2.
  const maps = 'map<string, string> labels = 1; map<string, string> notes = 2; message First {}';
  const moved = STORED.replace('map<string, string> labels = 1;', maps);
  expect(await read('Added', at(2, ADDED), {}, moved)).toMatchObject({ count: 3 });
  await expect(read('Removed', at(2, ADDED), {}, moved)).rejects.toThrow('is a Cart.Added');
});

it('reads messages that their file declares before its map field, although the registry has moved it', async () => {
  const messageType = [{ name: 'Cart', nestedType: [...nestedType.slice(1), nestedType[0]!] }];
  const mapLast = createFileRegistry(create(FileDescriptorProtoSchema, { ...file, messageType }), () => undefined);
  const format = (name: string) => protobufFormat({} as RegistryClient, mapLast.getMessage(`Cart.${name}`)!, {});
  const decoder = (name: string) => format(name).decoder({ schema: STORED } as RegisteredSchema, undefined);
  const body = Buffer.from((await format('Removed').encoder(undefined, 'carts-value'))({ sku: 'a' }));
  const [removed, added] = [await decoder('Removed'), await decoder('Added')];
  expect(removed(body)).toMatchObject({ sku: 'a' });
  expect(() => added(body)).toThrow('is a Cart.Removed, but');
});

describe('a stored message with an ambiguous index that is not padded', () => {
  const client = { schemaById: async () => ({ schemaType: 'PROTOBUF', schema: STORED }), problem: () => undefined };

  async function handled(name: string, fields: number[], contentType?: string, options: ProtobufOptions = {}) {
    const world = new BusWorld();
    const codec = registryCodec(client as unknown as RegistryClient, formatOf(name, options), {}, 1);
    const raw = { ...bytes(), contentType: contentType ?? 'application/x-protobuf' };
    const [writer, reader] = [world.bus('writer'), world.bus('reader')];
    const seen: unknown[] = [];
    reader.subscribe(topic('carts', codec), (event) => void seen.push(event));
    await Promise.all([writer.start(), reader.start()]);
    await writer.publish(topic('carts', raw), Uint8Array.from([0, 0, 0, 0, 1, ...at(1, fields)]));
    await world.pass(1_000);
    await world.close();
    return seen;
  }
  const OWN = 'application/x-confluent-protobuf';

  // Earlier releases counted map entries if they registered a descriptor, and not if they registered text.
  it.each(['Added', 'Removed'])('is read as %s if an earlier release wrote it', async (name) => {
    expect(await handled(name, ONLY_SKU, OWN)).toMatchObject([{ sku: 'a' }]);
  });

  it('is read whatever countsMapEntries says about other producers', async () => {
    expect(await handled('Added', ONLY_SKU, OWN, { countsMapEntries: false })).toMatchObject([{ sku: 'a' }]);
  });

  it('is rejected if it has the fields of the other message, or another producer wrote it', async () => {
    expect(await handled('Added', REMOVED, OWN)).toEqual([]);
    expect(await handled('Added', ONLY_SKU)).toEqual([]);
  });
});
