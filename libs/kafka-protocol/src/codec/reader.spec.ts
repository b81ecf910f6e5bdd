import { describe, expect, it } from '@jest/globals';
import { decodeBody, message } from '../api.js';
import { array, int16, int32, nullable, string, struct, tagged } from '../schema.js';
import { READ_LIMITS, Reader } from './reader.js';

const bytes = (hex: string): Uint8Array => new Uint8Array(Buffer.from(hex.replaceAll(' ', ''), 'hex'));

const Flexible = message({
  name: 'Flexible',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({ names: array(string), count: tagged(1, int32, 7) }),
});
const Classic = message({
  name: 'Classic',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({ name: nullable(string), ports: array(int16) }),
});

describe('Reader', () => {
  it('rejects a string that could not be written again once its invalid bytes are replaced', () => {
    const body = (byte: string, count: number) => bytes(`${count.toString(16)} ${byte.repeat(count)} 00000000`);
    expect(decodeBody(Classic, 0, body('ff', 10_922)).name).toBe('\ufffd'.repeat(10_922));
    expect(decodeBody(Classic, 0, body('61', 32_767)).name).toHaveLength(32_767);
    expect(() => decodeBody(Classic, 0, body('ff', 10_923))).toThrow('invalid UTF-8');
  });

  it('reads the fields of a schema', () => {
    expect(decodeBody(Classic, 0, bytes('0001 61 00000002 0001 ffff'))).toEqual({ name: 'a', ports: [1, -1] });
    expect(decodeBody(Flexible, 0, bytes('03 02 61 03 c3a9 00'))).toEqual({ names: ['a', 'é'], count: 7 });
  });

  it('treats any negative length as null, and rejects null in a non-nullable field', () => {
    expect(decodeBody(Classic, 0, bytes('8000 00000000'))).toEqual({ name: null, ports: [] });
    expect(() => decodeBody(Classic, 0, bytes('ffff ffffffff'))).toThrow(
      'MALFORMED: Classic: null in a non-nullable field',
    );
    expect(() => decodeBody(Flexible, 0, bytes('00 00'))).toThrow('null in a non-nullable field');
  });

  it('rejects a count or length beyond the end before allocating', () => {
    expect(() => decodeBody(Classic, 0, bytes('ffff 7fffffff'))).toThrow(
      'an array of 2147483647 elements does not fit in the remaining 0 bytes',
    );
    expect(() => decodeBody(Classic, 0, bytes('7fff 61'))).toThrow('expected 32767 bytes, found 1');
    expect(() => decodeBody(Flexible, 0, bytes('ffffffff07 02 61'))).toThrow('an array of 2147483646 elements');
  });

  it('reports the message and the position of an error', () => {
    expect(() => decodeBody(Classic, 0, bytes('0001 61 0000'))).toThrow(
      'MALFORMED: Classic: expected 4 bytes, found 2 at byte 3 of 5',
    );
    expect(() => decodeBody(Classic, 0, bytes('ffff 00000000 01'))).toThrow('1 trailing bytes at byte 6 of 7');
  });

  it('skips unknown tags', () => {
    expect(decodeBody(Flexible, 0, bytes('01 03 00 02 aabb 01 04 00000009 05 00'))).toEqual({ names: [], count: 9 });
  });

  it('rejects tags out of order, and a known tag whose size does not match its field', () => {
    expect(() => decodeBody(Flexible, 0, bytes('01 02 05 00 05 00'))).toThrow('tag 5 after tag 5');
    expect(() => decodeBody(Flexible, 0, bytes('01 01 01 05 0000000900'))).toThrow('tag 1 is longer than its field');
    expect(() => decodeBody(Flexible, 0, bytes('01 01 01 02 00000009'))).toThrow('expected 4 bytes, found 2');
  });

  it('limits the number of tagged fields and the size of unknown ones', () => {
    const limits = { ...READ_LIMITS, taggedFieldsMax: 2, unknownTagBytesMax: 4 };
    expect(() => decodeBody(Flexible, 0, bytes('01 03'), limits)).toThrow('3 tagged fields exceed the limit of 2');
    expect(decodeBody(Flexible, 0, bytes('01 01 09 04 00000000'), limits)).toEqual({ names: [], count: 7 });
    expect(() => decodeBody(Flexible, 0, bytes('01 01 09 05 0000000000'), limits)).toThrow(
      'unknown tag 9 of 5 bytes exceeds the limit of 4',
    );
  });

  it('rejects a body whose decoded size exceeds the limit', () => {
    const many = new Uint8Array(1_000_004).fill(1);
    many.set([0xc0, 0x84, 0x3d], 0);
    const limits = { ...READ_LIMITS, decodedBytesMax: 1_000_000 };
    expect(() => decodeBody(Flexible, 0, many, limits)).toThrow('more than 1000000 bytes when decoded');
  });

  it('rejects unterminated varints', () => {
    expect(() => new Reader(bytes('ffffffffff01')).unsignedVarint()).toThrow('more than 5 bytes');
    expect(() => new Reader(bytes('80')).unsignedVarint()).toThrow('expected 1 bytes, found 0');
  });

  it('returns bytes as views, and respects the bounds of a subarray', () => {
    const whole = bytes('ff 00000001 ff');
    const reader = new Reader(whole.subarray(1, 5));
    expect(reader.int32()).toBe(1);
    expect(() => reader.int8()).toThrow('expected 1 bytes, found 0');
    const view = new Reader(whole).slice(2);
    whole[0] = 7;
    expect(view[0]).toBe(7);
  });
});
