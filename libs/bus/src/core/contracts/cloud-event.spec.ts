import { expect, it } from '@jest/globals';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { z } from 'zod';
import { cloudEvent } from './cloud-event.js';
import { type Codec, acceptsContentType, bytes, json, schema, text } from './codec.js';

const ATTRIBUTES = { specversion: '1.0', id: '7', source: '/billing', type: 'paid', region: 'eu' };
const Payment = schema(z.object({ cents: z.number() }));

async function decode(data: Codec<unknown, never>, fields: object): Promise<unknown> {
  return await cloudEvent(data).decode(utf8(JSON.stringify({ ...ATTRIBUTES, ...fields })));
}

it.each<[string, Codec<unknown, never>, unknown, object]>([
  ['JSON', Payment, { cents: 5 }, { data: { cents: 5 } }],
  ['a JSON string', json(), '{"a":1}', { data: '{"a":1}' }],
  ['null', json(), null, { data: null }],
  ['text', text(), 'né', { data: 'né' }],
  ['bytes', bytes(), Uint8Array.of(0, 255), { data_base64: 'AP8=' }],
])('carries %s as its data', async (_, codec, data, fields) => {
  const encoded = cloudEvent(codec).encode({ ...ATTRIBUTES, data: data as never });
  expect(JSON.parse(fromUtf8(encoded))).toEqual({ ...ATTRIBUTES, datacontenttype: codec.contentType, ...fields });
  expect(await decode(codec, { ...fields, subject: null })).toEqual({ ...ATTRIBUTES, data });
});

it('reads JSON that a producer has written as base64', async () => {
  expect(await decode(Payment, { data_base64: btoa('{"cents":5}') })).toMatchObject({ data: { cents: 5 } });
});

it.each([
  [{ data: { cents: 'five' } }, 'cents: '],
  [{}, 'received undefined'],
  [{ id: 7 }, 'id: must be a non-empty string'],
  [{ specversion: '0.3' }, 'specversion: must be "1.0"'],
  [{ datacontenttype: 'application/xml', data: '<a/>' }, 'datacontenttype is application/xml'],
  [{ data_base64: '?' }, 'must be base64'],
])('rejects %j', async (fields, problem) => {
  await expect(decode(Payment, fields)).rejects.toThrow(problem);
});

it.each([
  ['application/cloudevents+json; charset=UTF-8', true],
  ['application/vnd.order.v2+JSON', true],
  ['application/json-seq', false],
  ['text/plain; note=+json', false],
])('like the other JSON codecs, accepts %s: %s', (type, isAccepted) => {
  for (const codec of [json(), Payment, cloudEvent(Payment)]) expect(acceptsContentType(codec, type)).toBe(isAccepted);
});
