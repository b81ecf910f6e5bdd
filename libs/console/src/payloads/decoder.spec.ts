import { describe, expect, it } from '@jest/globals';
import type { AnnouncedContract } from '@trunkline/bus/engine';
import { utf8 } from '@trunkline/kernel';
import { INVOICE_SCHEMA, invoiceCodec } from '../../test/order-proto.js';
import { createMatcher } from '../messages/matcher.js';
import { PayloadDecoder } from './decoder.js';

const { contentType } = invoiceCodec;
const contract = (name: string, protobuf = INVOICE_SCHEMA): [string, AnnouncedContract] => [
  name,
  { name, kind: 'queue', payload: { contentType, protobuf }, settings: {} },
];
const contracts = new Map([contract('invoices'), contract('broken', { typeName: 'shop.Other', descriptorSet: '' })]);
const decoder = new PayloadDecoder({ contract: (name) => contracts.get(name), contracts: () => contracts });
const INVOICE = invoiceCodec.encode({ order: 'a', cents: '300' });

function stored(value: string | Uint8Array | null, headers: Record<string, string> = {}, channel = 'other') {
  const encoded = new Map(Object.entries(headers).map(([name, text]) => [name, utf8(text)]));
  const bytes = typeof value === 'string' ? utf8(value) : value;
  return { channel, partition: 0, offset: 0, timestampMs: 1, key: null, value: bytes, headers: encoded };
}
const payloadOf = (...message: Parameters<typeof stored>) => decoder.view(stored(...message)).payload;

describe('PayloadDecoder', () => {
  it('indents JSON without rounding its numbers', () => {
    expect(payloadOf('{"id":9007199254740993}')).toMatchObject({
      format: 'json',
      text: '{\n  "id": 9007199254740993\n}',
    });
  });

  it('finds the protobuf type by channel, by the origin of a copy, or by content type', () => {
    const decoded = { decodedAs: 'shop.Invoice', text: '{\n  "order": "a",\n  "cents": "300"\n}' };
    expect(payloadOf(INVOICE, {}, 'invoices.high')).toMatchObject(decoded);
    expect(payloadOf(INVOICE, { 'tl-origin-channel': 'invoices' }, 'invoices.workers.dead')).toMatchObject(decoded);
    expect(payloadOf(INVOICE, { 'tl-delay-for': 'invoices' }, 'trunkline.delays')).toMatchObject(decoded);
    expect(payloadOf(INVOICE, { 'content-type': contentType }, 'shop.inbox')).toMatchObject(decoded);
  });

  it.each([
    [
      stored(INVOICE, { 'content-type': 'application/protobuf; messageType=x.Y' }, 'invoices'),
      'hex',
      'No running service',
    ],
    [stored(INVOICE.subarray(0, 2), {}, 'invoices'), 'hex', 'Not decoded as shop.Invoice'],
    [stored(INVOICE, {}, 'broken'), 'hex', 'does not define shop.Other'],
    [stored('{"a":', { 'content-type': 'application/json' }), 'text', 'not valid JSON'],
    [stored('', { 'tl-dropped': 'too large' }), 'text', 'a result that could not be stored'],
    [stored('{"a":', { 'tl-truncated-from': '5000' }), 'text', 'beginning of a payload of 5000 bytes'],
    [stored(`"${'x'.repeat(3_000_000)}"`), 'text', 'over 2 MiB'],
  ])('says why it falls back (%#)', (message, format, note) => {
    expect(decoder.view(message).payload).toMatchObject({ format, note: expect.stringContaining(note) });
  });

  it('distinguishes tombstones, empty values, undefined and claim checks', () => {
    expect(payloadOf(null)).toEqual({ format: 'tombstone' });
    expect(payloadOf('')).toMatchObject({ format: 'text', text: '', bytes: 0 });
    expect(payloadOf('null', { 'tl-undefined': 'true' })).toEqual({ format: 'undefined' });
    const ticket = { ce_dataref: 'k', 'tl-claim-bytes': '9', 'tl-claim-sha256': 'ab' };
    expect(payloadOf('', ticket, 'invoices')).toEqual({ format: 'claim', key: 'k', bytes: 9, sha256: 'ab' });
  });

  it('cuts long text between characters, and shows other bytes in hexadecimal', () => {
    const view = decoder.view({ ...stored('€'.repeat(10)), key: new Uint8Array([0xff, 1]) }, 7);
    expect(view.payload).toEqual({ format: 'text', text: '€€', bytes: 30, isTruncated: true });
    expect(view.key).toEqual({ text: 'ff01', isHex: true });
  });
});

describe('a field filter', () => {
  it.each([
    ['{"a":{"b":7}}', 'a.b', '7', true],
    ['{"a":{"b":17}}', 'a.b', '7', false],
    ['{"a":[{"b":1},{"b":"7"}]}', 'a.b', '7', true],
    ['{"a":[{"b":1},{"b":"7"}]}', 'a.0.b', '7', false],
    ['{"a":"caf\\u00e9"}', 'a', 'café', true],
    ['{"a":"x\\/y"}', 'a', 'x/y', true],
    ['{"a":9007199254740993,"b":9007199254740992}', 'a', '9007199254740992', false],
    ['{"a":null}', 'a', undefined, true],
    ['{"a":"constructor"}', 'constructor', undefined, false],
    [INVOICE, 'cents', '300', true],
    [invoiceCodec.encode({ order: 'a' }), 'cents', '0', true],
  ])('on %s with %s=%s is %s, and never rejects the raw bytes of a match', (value, name, wanted, isMatch) => {
    const message = stored(value, {}, typeof value === 'string' ? 'other' : 'invoices');
    const matcher = createMatcher({ fields: [{ name, value: wanted }] }, decoder);
    expect(matcher.matches(message)).toBe(isMatch);
    expect(matcher.mayMatch(message.channel, Buffer.from(message.value!)) || !isMatch).toBe(true);
  });

  it('rejects raw bytes that lack the value', () => {
    const matcher = createMatcher({ fields: [{ name: 'a', value: '7' }] }, decoder);
    expect(matcher.mayMatch('other', Buffer.from('{"a":8}{"a":9}'))).toBe(false);
  });
});
