import { expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/testing';
import { text } from '../core/codec.js';
import { queue } from '../core/contract.js';

const Job = queue('job', text());

it.each([
  ['an unknown order', { order: 'keys' }, "order must be 'key', 'partition' or 'none', got keys"],
  ['an unknown from', { from: 'beginning' }, "from must be 'earliest' or 'latest', got beginning"],
  ['undefined in retry.never', { retry: { never: [TypeError, undefined] } }, 'retry.never[1] must be an error class'],
  ['a predicate in retry.never', { retry: { never: [() => true] } }, 'retry.never[0] must be an error class'],
  ['a retry.never that is no array', { retry: { never: TypeError } }, 'retry.never must be an array'],
])('a handler with %s is rejected when it is registered', (_, options, detail) => {
  const bus = new BusWorld().bus();
  expect(() => bus.work(Job, () => {}, options as never)).toThrow(`[MISUSE] work job: ${detail}`);
});
