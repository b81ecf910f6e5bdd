import { describe, expect, it } from '@jest/globals';
import { withoutCredentials } from '../core/target.js';
import { isRedis, redisOptions } from './target.js';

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
  ])('%j', (target, options) => expect(redisOptions(target)).toEqual(options));

  it('is not echoed when invalid, because it may contain a password', () => {
    expect(() => redisOptions(at('redis://ops:secret@'))).toThrow(/^invalid Redis address; use redis:/);
    expect(withoutCredentials('redis://ops:se@cret@a:1/2')).toBe('redis://a:1/2');
    expect(withoutCredentials('a:9092')).toBe('a:9092');
  });
});
