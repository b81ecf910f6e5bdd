import { expect, it } from '@jest/globals';
import { scopeOf } from './smtp-replies.js';

const scope = (reply: string, command = 'RCPT TO') =>
  scopeOf(Number(reply.slice(0, 3)), reply, command, 'shop@example.com');

it.each([
  '550 5.1.1 <limit@spam.example>: Recipient address rejected: User unknown in relay recipient table',
  '550-5.1.1 The email account that you tried to reach does not exist.\n550 5.1.1 https://help.example/policy',
  '550-No such\n550 user here',
  '550 5.2.1 The email account that you tried to reach is inactive.',
  '550 5.1.10 RESOLVER.ADR.RecipientNotFound; Recipient not found by SMTP address lookup',
  '550 sorry, no mailbox here by that name (#5.1.1)',
  '550 5.0.0 User unknown',
  '550 5.1.1 User unknown. Check your address book, and return to sender.',
  '554 This mailbox is disabled',
  '556 domain does not accept mail',
])('"%s" proves that the mailbox is unknown or disabled', (reply) => {
  expect(scope(reply)).toBe('recipient');
  expect(scope(reply, 'DATA')).toBe('message');
});

it.each([
  '550 Sending limit exceeded',
  '550-Requested action not taken: mailbox unavailable\n550 Failure sending mail. Try again later',
  '554 5.2.0 STOREDRV.Submission.Exception:SubmissionQuotaExceededException; Failed to process message',
  '554 5.2.252 SendAsDenied; shop@example.com not allowed to send as news@example.com',
  '550 5.4.5 Daily user sending limit exceeded.',
  '550 5.1.90 Your message cannot be sent because you have reached your daily limit for message recipients',
  '550 Domain example.com has exceeded the max emails per hour (200/200 (100%)) allowed.',
  '554 5.7.1 <ada@a.example>: Recipient address rejected: You have exceeded your quota.',
  '552 Daily quota exceeded',
  '550 Your message quota is exhausted',
  '550 5.7.1 Rate limit exceeded',
  '454 Throttling failure: Maximum sending rate exceeded.',
  '451 4.7.1 Hourly limit reached',
  '504 5.5.2 <shop>: Helo command rejected: need fully-qualified hostname',
  '554 5.7.1 <unknown[192.0.2.1]>: Client host rejected: Access denied',
  '550 SMTP AUTH is required for message submission',
  '550 Your account has been disabled',
  '550 5.2.1 Sending account is disabled',
  '550 Domain of sender address shop@example.com does not exist',
  "550 5.1.1 Sender's mailbox not found",
  '550 5.1.1 Invalid sender',
  '550 Outgoing mail from "shop@example.com" has been suspended.',
  '554 Message rejected: Sending suspended for this account.',
  '554 Sending has been temporarily disabled',
  '550 Hourly sending limit exceeded for this mailbox',
  '554 Outgoing quota for domain example.com reached',
])('"%s" is about the sending account', (reply) => {
  expect(['MAIL FROM', 'RCPT TO', 'DATA'].map((command) => scope(reply, command))).toEqual(Array(3).fill('account'));
});

it.each([
  '550 Administrative prohibition',
  '550 Requested action not taken: mailbox unavailable',
  "553 sorry, that domain isn't in my list of allowed rcpthosts (#5.7.1)",
  '553 mailbox name not allowed',
  '551 User not local; please try <ada@b.example>',
  '550 5.1.0 Address rejected',
  '550 5.1.2 Host unknown',
  '550 5.1.1 Blocked as spam',
  '550 5.7.1 Unknown user, or not permitted',
  '550 4.2.1 mailbox disabled',
  '550 Mailbox is temporarily disabled',
  '450 4.1.1 User unknown',
  '550 5.2.1 The user you are trying to contact is receiving mail at a rate that prevents delivery',
  "550 5.2.121 Recipient's per hour message receive limit from specific sender exceeded",
  '432 4.3.2 STOREDRV.Deliver; recipient thread limit exceeded',
  '452 4.2.2 The email account that you tried to reach is over quota',
  '550 Quota exceeded',
  '550 Your message was not delivered, because the user is over quota',
  '554 5.7.1 Your e-mail exceeds the spam threshold',
  '450 4.7.1 Sending limit for this domain exceeded',
  '550 Sending limit for this recipient exceeded',
  '552 Your message exceeds the size limit',
  '451 4.7.1 Rate limited, try again later',
  '454 4.7.1 <ada@a.example>: Relay access denied',
])('"%s" is about one e-mail, and proves nothing about its mailbox', (reply) => {
  expect(['RCPT TO', 'DATA'].map((command) => scope(reply, command))).toEqual(['message', 'message']);
});
