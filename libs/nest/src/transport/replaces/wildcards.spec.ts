import { expect, it } from '@jest/globals';
import { Transport } from '@nestjs/microservices';
import { topicOf } from '../topic-name.js';
import { wildcardOf } from './wildcards.js';

const { RMQ, NATS, REDIS, TCP } = Transport;
const PATTERNS = ['a', 'a.b', 'a.b.c', 'a.c', 'axb', 'a.é', 'a:b', 'c'];

it.each([
  ['a.*', NATS, ['a.b', 'a.c', 'a.é']],
  ['a.>', NATS, ['a.b', 'a.b.c', 'a.c', 'a.é']],
  ['*.c', NATS, ['a.c']],
  ['a.#', RMQ, ['a', 'a.b', 'a.b.c', 'a.c', 'a.é']],
  ['a.#.c', RMQ, ['a.b.c', 'a.c']],
  ['#.#.c', RMQ, ['a.b.c', 'a.c', 'c']],
  ['#', RMQ, PATTERNS],
  ['a.*', REDIS, ['a.b', 'a.b.c', 'a.c', 'a.é']],
  ['a:*', REDIS, ['a:b']],
  ['a?[a-b]', REDIS, ['a.b', 'axb', 'a:b']],
] as const)('%s of transport %d matches %j, and their topics', (route, replaces, expected) => {
  const { patterns, topics } = wildcardOf(route, replaces)!;
  expect(PATTERNS.filter((each) => patterns.test(each))).toEqual(expected);
  expect(expected.filter((each) => !topics.test(topicOf(each)))).toEqual([]);
});

it.each([
  ['a.b*', NATS],
  ['(a+).b', RMQ],
  ['{"cmd":"*"}', REDIS],
  ['a.*', TCP],
] as const)('%s of transport %d is literal', (route, replaces) => {
  expect(wildcardOf(route, replaces)).toBeUndefined();
});
