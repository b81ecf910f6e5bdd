import { expect, it } from '@jest/globals';
import { RemoteError } from '@trunkline/bus';
import { toRpcError } from './call-errors.js';

const overloaded = (text: string) => toRpcError(new RemoteError('convert', { code: 'OVERLOADED', text }));

it('does not give the code of a refusal to a late request that may have run', () => {
  const message = 'the request waited too long to finish before its deadline';
  expect(overloaded(message)).toEqual({ status: 'error', message, code: 'RESPONDER_LOST' });
});

it('keeps the code that a handler has chosen', () => {
  expect(overloaded('the pool is full')).toEqual({ status: 'error', message: 'the pool is full', code: 'OVERLOADED' });
});
