// The codecs against a real registry and Confluent's own serializers. test/README.md says how to provide both.
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { toBinary } from '@bufbuild/protobuf';
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt';
import { expect, it } from '@jest/globals';
import { SchemaRegistry as OtherClient } from '@kafkajs/confluent-schema-registry';
import { schemaRegistry } from '@trunkline/schema-registry';
import { describeUnless, itUnless } from '@trunkline/test-support';
import {
  LineMessage,
  ORDER_JSON,
  ORDER_V1,
  ORDER_V2,
  decode,
  encode,
  record,
} from '../../../libs/schema-registry/test/schemas.js';

const url = process.env['TRUNKLINE_TEST_REGISTRY'] ?? '';
const python = process.env['TRUNKLINE_TEST_CONFLUENT_PYTHON'];
const order = { id: 'o1', total: 3 };
const registry = () => schemaRegistry({ url, timeoutMs: 60_000 });
const unique = () => `test-${randomUUID()}`;
const base64 = (bytes: Uint8Array) => Buffer.from(bytes).toString('base64');

describeUnless(url === '' ? 'TRUNKLINE_TEST_REGISTRY is not set' : undefined, 'a real schema registry', () => {
  it('evolves an Avro schema, and rejects an incompatible one', async () => {
    const name = unique();
    const payload = await encode(registry().avro(ORDER_V1), order, name);
    const headers = { 'content-type': 'application/vnd.schemaregistry.v1+json' };
    await fetch(`${url}/config/${name}-value`, { method: 'PUT', headers, body: '{"compatibility":"BACKWARD"}' });
    expect(await decode(registry().avro(ORDER_V2), payload)).toEqual({ ...order, tags: ['none'] });
    const newer = await encode(registry().avro(ORDER_V2), order, name);
    expect(await decode(registry().avro(ORDER_V1), newer)).toEqual(order);
    expect(await encode(registry().avro(ORDER_V1, { autoRegister: false }), order, name)).toEqual(payload);
    expect(await encode(registry().avro(ORDER_V1, { useLatestVersion: true }), order, name)).toEqual(newer);
    const incompatible = registry().avro(record('Order', { name: 'other', type: 'int' }));
    await expect(encode(incompatible, { other: 1 }, name)).rejects.toThrow(/ENCODE_FAILED.*incompatible/);
  });

  it('tells an unknown id or subject from a wrong URL', async () => {
    const payload = [0, 0x7f, 0, 0, 0, 2];
    await expect(decode(registry().avro('int'), payload)).rejects.toMatchObject({ code: 'DECODE_FAILED' });
    await expect(encode(registry().avro('int', { autoRegister: false }), 1, unique())).rejects.toThrow(
      'not registered',
    );
    const misplaced = schemaRegistry({ url: `${url}/wrong` }).avro('int');
    await expect(decode(misplaced, payload)).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
  });

  it('follows Avro references', async () => {
    const name = unique();
    await encode(registry().avro(ORDER_V1), order, name);
    const references = [{ name: 'shop.Order', subject: `${name}-value`, version: 1 }];
    const codec = () => registry().avro(record('Cart', { name: 'order', type: 'shop.Order' }), { references });
    expect(await decode(codec(), await encode(codec(), { order }, unique()))).toEqual({ order });
  });

  it('exchanges Avro with @kafkajs/confluent-schema-registry', async () => {
    const other = new OtherClient({ host: url });
    const ours = await encode(registry().avro(ORDER_V1), order, unique());
    expect(await other.decode(ours)).toEqual(order);
    expect(await decode(registry().avro(ORDER_V1), await other.encode(ours.readInt32BE(1), order))).toEqual(order);
  });

  const whyNoPython = python === undefined ? 'TRUNKLINE_TEST_CONFLUENT_PYTHON is not set' : undefined;
  itUnless(whyNoPython, "exchanges every format with Confluent's Python serializers", async () => {
    const cases = [
      ['avro', registry().avro(ORDER_V1), order],
      ['json', registry().jsonSchema(ORDER_JSON), order],
      ['protobuf', registry().protobuf(LineMessage), { id: 'o1' }],
    ] as const;
    const payloads: Record<string, string> = {};
    for (const [name, codec, value] of cases) payloads[name] = base64(await encode(codec, value, `python-${name}`));
    const files = [LineMessage.file.dependencies[0]!, LineMessage.file].map(({ proto }) =>
      base64(toBinary(FileDescriptorProtoSchema, proto)),
    );
    const schemas = { avro: JSON.stringify(ORDER_V1), json: JSON.stringify(ORDER_JSON), message: LineMessage.typeName };
    const running = promisify(execFile)(python!, [
      fileURLToPath(new URL('programs/schema-registry-client.py', import.meta.url)),
    ]);
    running.child.stdin!.end(JSON.stringify({ url, files, payloads, ...schemas }));
    const response = JSON.parse((await running).stdout);
    for (const [name, codec, value] of cases) {
      expect(response[name].value).toEqual(value);
      expect(await decode(codec, Buffer.from(response[name].payload, 'base64'))).toMatchObject(value);
    }
  });
});
