import { expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import type { Delivery } from '../core/engine.js';
import { remoteFailure } from './frames.js';

function failureWith(headers: Record<string, string>) {
  const entries = Object.entries(headers).map(([name, value]) => [name, utf8(value)] as const);
  return remoteFailure({ headers: new Map(entries), value: null } as unknown as Delivery);
}

const BARE = { code: 'HANDLER_FAILED', text: '' };

it('reads the status and body of an error frame', () => {
  const failure = failureWith({ 'tl-error-status': '404', 'tl-error-body': '{"id":7}' });
  expect(failure).toStrictEqual({ ...BARE, status: 404, body: { id: 7 } });
});

it.each(['', '200', '399', '600', '-404', '404.5', '404\r\nx: y'])('ignores the status %j', (status) => {
  expect(failureWith({ 'tl-error-status': status })).toStrictEqual(BARE);
});

it.each([
  ['empty', ''],
  ['not JSON', '<html>'],
  ['too large', JSON.stringify('x'.repeat(16_383))],
])('ignores a body that is %s', (_, body) => {
  expect(failureWith({ 'tl-error-body': body })).toStrictEqual(BARE);
});
