import { describe, expect, it } from '@jest/globals';
import { addUserHeaders, headerNumber, headerProblem, parseReplyTo, replyTo } from './headers.js';
import { DEFAULT_BUS_LIMITS } from '../options/limits.js';

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);
const headersOf = (given: Record<string, string>): Map<string, Uint8Array> =>
  new Map(Object.entries(given).map(([name, value]) => [name, utf8(value)]));

describe('headers', () => {
  it('of a sender may have any valid name that is not reserved', () => {
    const headers = new Map<string, Uint8Array>();
    addUserHeaders(headers, { 'x-tenant': 'a', kafka_replyTopic: Uint8Array.of(1) });
    expect([...headers.keys()]).toEqual(['x-tenant', 'kafka_replyTopic']);
    for (const name of ['tl-attempt', 'TL-Attempt', 'ce_id', 'content-type', 'with space', '', 'ü', 'x'.repeat(129)]) {
      expect(() => addUserHeaders(headers, { [name]: 'x' })).toThrow('MISUSE');
    }
  });

  it('of a received message are limited in number and size', () => {
    const many = new Map(Array.from({ length: 101 }, (_, index) => [`h${index}`, utf8('')]));
    expect(headerProblem(many, DEFAULT_BUS_LIMITS)).toBe('101 headers, over the limit of 100 (limits.maxHeaders)');
    const large = new Map([['h', new Uint8Array(65_536)]]);
    expect(headerProblem(large, DEFAULT_BUS_LIMITS)).toMatch(/^65537 bytes of headers, over the limit of 65536/);
    expect(headerProblem(new Map([['__proto__', utf8('x')]]), DEFAULT_BUS_LIMITS)).toBeUndefined();
    expect(Reflect.get({}, 'x')).toBeUndefined();
  });

  it('hold numbers as decimal digits only', () => {
    const read = (text: string): number | undefined => headerNumber(headersOf({ n: text }), 'n');
    expect([read('0'), read('1700000000000')]).toEqual([0, 1_700_000_000_000]);
    for (const text of ['', '-1', '1.5', '1e3', ' 1', '9999999999999999', '0x10', 'NaN'])
      expect(read(text)).toBeUndefined();
    expect(headerNumber(new Map(), 'n')).toBeUndefined();
  });

  it('accept only an inbox as a reply address', () => {
    const read = (text: string) => parseReplyTo(headersOf({ 'tl-reply-to': text }));
    expect(read(new TextDecoder().decode(replyTo({ channel: 'front.inbox', partition: 7 })))).toEqual({
      channel: 'front.inbox',
      partition: 7,
    });
    for (const text of [
      'orders:1',
      'a.inbox',
      'a.inbox:-1',
      'a.inbox:99999',
      'a/b.inbox:1',
      '.inbox:x',
      'a.inbox:1 ',
    ]) {
      expect(read(text)).toBeUndefined();
    }
  });
});
