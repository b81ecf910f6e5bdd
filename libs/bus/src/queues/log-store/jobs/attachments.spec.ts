import { expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import { HEADER } from '../../../core/messages/headers.js';
import { restoreMessage } from './attachments.js';

it.each([
  ['mail.high', 'mail.high'],
  ['payouts', 'mail'],
])('a stored message that names %s is sent again to %s', (named, expected) => {
  const position = { channel: 'mail.tl-jobs', partition: 0, offset: 0, timestampMs: 0, attempt: 1 };
  const stored = { ...position, key: null, value: utf8('1'), headers: new Map([[HEADER.originChannel, utf8(named)]]) };
  expect(restoreMessage(stored, ['mail', 'mail.high']).channel).toBe(expected);
});
