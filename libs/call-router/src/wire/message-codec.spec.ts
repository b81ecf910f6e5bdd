import { expect, it } from '@jest/globals';
import { fromUtf8, utf8, utf8WithHeadroom } from '@trunkline/kernel';
import * as fc from 'fast-check';
import { MessageEncoder, decodeMessage, withAttempt } from './message-codec.js';

const OPTIONS = { seed: 1, numRuns: 500 };
const name = fc.oneof(
  fc.constantFrom(
    'content-type',
    'tl-frame',
    'tl-record',
    'tl-recorD',
    'tl-recorded',
    'tl-silence-ms',
    '__proto__',
    '',
  ),
  fc.string({ unit: 'grapheme' }),
);
const message = fc.record({
  key: fc.option(fc.uint8Array()),
  value: fc.uint8Array({ maxLength: 10_000, size: 'medium' }),
  headers: fc.array(fc.tuple(name, fc.uint8Array())).map((entries) => new Map(entries)),
});

it('decodes what it encoded, and tells an empty key from none', async () => {
  const encoder = new MessageEncoder();
  const property = fc.property(message, ({ key, value, headers }) => {
    const body = encoder.encode({ ...(key !== null && { key }), value, headers });
    expect(decodeMessage(withAttempt(body, 2))).toEqual({ attempt: 2, key, value, headers });
    expect(decodeMessage(body)?.attempt).toBe(1);
  });
  await fc.assert(property, OPTIONS);
});

it('rejects a body that ends within its key or headers, although its buffer continues', async () => {
  const property = fc.property(message, fc.nat(), ({ key, headers }, cut) => {
    const body = new MessageEncoder().encode({ ...(key !== null && { key }), value: null, headers });
    expect(decodeMessage(body.subarray(0, cut % body.length))).toBeUndefined();
  });
  await fc.assert(property, OPTIONS);
});

it('keeps the bytes that other releases read', () => {
  const headers = new Map([
    ['tl-correlation-id', Uint8Array.of(7)],
    ['x', Uint8Array.of(8)],
  ]);
  const body = new MessageEncoder().encode({ key: Uint8Array.of(6), value: Uint8Array.of(9), headers });
  expect([...body]).toEqual([1, 0, 0, 0, 2, 6, 0, 2, 2, 0, 0, 0, 1, 7, 0, 0, 1, 120, 0, 0, 0, 1, 8, 9]);
});

it.each(['x', 'é', '😀', '\ud800'])('frames a long text of %j in its own buffer, once', (character) => {
  const text = character.repeat(10_000);
  const value = utf8WithHeadroom(text);
  const encoder = new MessageEncoder();
  const frame = (id: string) => encoder.encode({ value, headers: new Map([['tl-correlation-id', utf8(id)]]) });
  const bodies = ['x'.repeat(600), 'first', 'second'].map(frame);
  expect(bodies.map(({ buffer }) => buffer === value.buffer)).toEqual([false, true, false]);
  const decoded = bodies.map((body) => decodeMessage(body)!);
  expect(decoded.map(({ headers }) => headers.get('tl-correlation-id')!.length)).toEqual([600, 5, 6]);
  for (const each of decoded) expect(fromUtf8(each.value)).toBe(text.toWellFormed());
});

it('never writes before a value that is a view of the bytes of its sender', () => {
  const bytes = new Uint8Array(20_512).fill(7);
  new MessageEncoder().encode({ value: bytes.subarray(512), headers: new Map() });
  expect(bytes.every((byte) => byte === 7)).toBe(true);
});
