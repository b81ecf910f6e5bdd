import { describe, expect, it } from '@jest/globals';
import { withoutCredentials } from '../core/target.js';
import { isRedis, redisOptions, splitTarget } from './target.js';

const at = (...brokers: string[]) => ({ brokers, chosenBy: '--brokers' });
const ops = { mechanism: 'PLAIN', username: 'ops', password: 'secret' } as const;

describe('a Redis address', () => {
  it('is distinguished from a broker address', () => {
    expect([at('redis://a'), at('rediss://a', 'redis://b'), at('a:9092'), at('redis:9092')].map(isRedis)).toEqual([
      true,
      true,
      false,
      false,
    ]);
    expect(() => isRedis(at('redis://a', 'b:9092'))).toThrow('--brokers names Redis and other brokers');
  });

  it.each([
    [at('redis://a:1/2'), { url: 'redis://a:1/2' }],
    [at('redis://a:1?prefix=shop'), { url: 'redis://a:1', prefix: 'shop' }],
    [at('redis://ops:a%2Fb@a:1'), { url: 'redis://ops:a%2Fb@a:1', username: 'ops', password: 'a/b' }],
    [
      { ...at('rediss://a:1'), sasl: ops },
      { url: 'rediss://a:1', tls: true, username: 'ops', password: 'secret' },
    ],
    [at('redis://:x@a:1', 'redis://b:1'), { nodes: ['a:1', 'b:1'], password: 'x' }],
    [
      at('redis://:x@a:1', 'redis://b?sentinel=bus&sentinelPassword=y&prefix=shop'),
      { sentinel: { name: 'bus', nodes: ['a:1', 'b'], password: 'y' }, password: 'x', prefix: 'shop' },
    ],
  ])('%j', (target, options) => expect(redisOptions(target)).toEqual(options));

  it.each(['redis://a?sentinel=', 'redis://a?sentinel=x&sentinel=y', 'redis://a/2?sentinel=x'])('rejects %s', (url) => {
    expect(() => redisOptions(at(url))).toThrow(/sentinel/i);
  });

  it("does not get the brokers' login", () => {
    expect(splitTarget({ ...at('a:9092', 'redis://b'), sasl: ops, tls: {} })).toEqual({
      topics: { ...at('a:9092'), sasl: ops, tls: {} },
      rest: at('redis://b'),
    });
  });

  it('is not echoed when invalid, because it may contain a password', () => {
    expect(() => redisOptions(at('redis://ops:secret@'))).toThrow(/^invalid Redis address; use redis:/);
    expect(() => splitTarget(at('redis://ops:se', 'cret@a'))).toThrow(/^--brokers: start each Redis address/);
    expect(withoutCredentials('redis://ops:se@cret@a:1/2')).toBe('redis://a:1/2');
    expect(withoutCredentials('redis://a?sentinelPassword=se@cret&x=1')).toBe('redis://a?sentinelPassword=***&x=1');
    expect(withoutCredentials('a:9092')).toBe('a:9092');
  });
});
