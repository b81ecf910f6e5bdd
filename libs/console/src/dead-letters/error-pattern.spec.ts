import { expect, it } from '@jest/globals';
import { ErrorPattern, errorGroupId } from './error-pattern.js';

const groupsOf = (template: string) =>
  new Set(['503', '410'].map((value) => errorGroupId({ code: '', name: '', text: template.replace('%', value) }))).size;

it.each([
  'Request failed with status code %',
  'HTTP/1.1 %',
  '% from the gateway',
  'order 7: the CRM responded with %',
  '{"statusCode":%}',
  'Message failed: % try later',
  'SQLSTATE[23%]',
  `${'long '.repeat(100)}status=%`,
])('separates the codes in message %#', (template) => expect(groupsOf(template)).toBe(2));

it.each(['no order %', 'status 500 after % ms', 'request 0123456789abcdef% failed'])(
  'groups the values in message %#',
  (template) => expect(groupsOf(template)).toBe(1),
);

it('shows where the messages of a group differ', () => {
  const pattern = new ErrorPattern();
  for (const order of [1, 2, 3, 4, 5]) pattern.add(`order ${order} of shop 9 ended in ${order < 5 ? 503 : 410}`);
  expect(pattern.toString()).toBe('order {…} of shop 9 ended in {503|410}');
});
