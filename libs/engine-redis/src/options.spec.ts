import { inspect } from 'node:util';
import { describe, expect, it } from '@jest/globals';
import { asTrunklineError } from './errors.js';
import { type RedisOptions, redisSettings } from './options.js';

const URL = 'redis://billing:hunter2@cache.example:6380/2';

function refusal(options: RedisOptions): string {
  try {
    redisSettings(options);
  } catch (reason) {
    return String(reason);
  }
  throw new Error('it was taken');
}

describe('the options of redis()', () => {
  it('name the server without what is secret', () => {
    expect(redisSettings({ url: URL }).where).toBe('cache.example:6380');
    expect(redisSettings({ nodes: ['a', '[::1]:7000'] }).where).toBe('a:6379, ::1:7000');
  });

  it.each([
    [{}, 'give either url or nodes'],
    [{ url: URL, nodes: ['a:1'] }, 'give either url or nodes'],
    [{ url: URL, sentinel: { name: 'bus', nodes: ['a'] } }, 'give either url or nodes, or sentinel'],
    [{ sentinel: { name: '', nodes: ['a'], password: 'hunter2' } }, 'sentinel.name must be'],
    [{ sentinel: { name: 'bus', nodes: [] } }, 'sentinel.nodes must list'],
    [{ url: 'http://user:hunter2@a' }, 'url cannot be read'],
    [{ url: 'user:hunter2@a' }, 'url cannot be read'],
    [{ nodes: ['redis://user:hunter2@a'] }, 'one of nodes is no address'],
    [{ url: URL, leaseMs: 10 }, 'leaseMs is 10; give a whole number from 500 to 1800000'],
    [{ url: URL, partitions: 1.5 }, 'partitions is 1.5'],
    [{ url: URL, prefix: '{x}' }, 'prefix is "{x}"'],
    [{ url: URL, deliveryTimeoutMs: 6_000 }, 'at least twice requestTimeoutMs, which is 5000'],
    [{ nodes: ['a:1'], waitAof: 1 }, 'waitAof works with url'],
  ])('%j are refused with what is wrong', (options, text) => {
    const said = refusal(options);
    expect(said).toContain(text);
    expect(said).not.toContain('hunter2');
  });
});

describe('an error of ioredis', () => {
  it('loses the command that it carries, and the password in it', () => {
    const reply = Object.assign(new Error('WRONGPASS invalid username-password pair or user is disabled.'), {
      name: 'ReplyError',
      command: { name: 'auth', args: ['billing', 'hunter2'] },
    });
    const error = asTrunklineError(reply, 'cache.example:6380');
    expect(error.code).toBe('ENGINE_REFUSED');
    expect(inspect(error, { depth: 9 })).not.toContain('hunter2');
    expect(error.message).toContain('cache.example:6380');
  });

  it.each([
    ['OOM command not allowed when used memory > maxmemory.', 'ENGINE_UNAVAILABLE', 'raise its maxmemory'],
    ['LOADING Redis is loading the dataset in memory', 'ENGINE_UNAVAILABLE', 'try again'],
    ['WRONGTYPE Operation against a key holding the wrong kind of value', 'ENGINE_REFUSED', 'as we left them'],
  ])('%s says what to do', (said, code, advice) => {
    const error = asTrunklineError(Object.assign(new Error(said), { name: 'ReplyError' }), 'a:1');
    expect(error.code).toBe(code);
    expect(error.message).toContain(advice);
  });
});
