/**
 * What a failed SMTP exchange is about.
 *
 * - `connection`: the server sent no reply, or is closing the connection.
 * - `account`: the server rejects this client, its login, its sender address or its quota, so every e-mail would fail.
 * - `recipient`: the address does not accept e-mail.
 * - `message`: this e-mail only.
 */
export type FailureScope = 'connection' | 'account' | 'recipient' | 'message';

const MESSAGE_COMMANDS = ['MAIL FROM', 'RCPT TO', 'DATA'];
/** Authentication is required or has failed (RFC 4954). */
const LOGIN_CODES = [454, 530, 534, 535, 538];
/** Reply codes that can mean an unknown mailbox (RFC 5321), or a domain that takes no mail (RFC 7504). */
const MAILBOX_CODES = [550, 551, 553, 556];

// Subject and detail of enhanced status codes (RFC 3463).
/** A bad sender address, a full or stopped system, a sending limit. */
const ACCOUNT_STATUSES = ['1.7', '1.8', '3.1', '3.2', '4.5'];
/** A bad, moved or disabled recipient address. A full mailbox (2.2) is temporary and is not among them. */
const RECIPIENT_STATUSES = ['1.0', '1.1', '1.2', '1.3', '1.4', '1.6', '1.10', '2.1'];
/** The size of the message, or a non-ASCII address. A server may report both in reply to MAIL FROM. */
const MESSAGE_STATUSES = ['2.3', '3.4', '6.7'];

/** Postfix and Exim report a bad sender in reply to RCPT TO, often with a status that does not say so. */
const SENDER_TEXT = /\bsender (address rejected|verify failed)/i;
const POLICY_TEXT = /relay|sender|auth|spam|block|blacklist|policy|denied|limit|quota/i;

/** Classifies an error reply by its code, its enhanced status and the command that it responds to. */
export function scopeOf(replyCode: number, reply: string, command: string | undefined): FailureScope {
  // Servers also throttle one domain with 421. If the server is really stopping, the next connection fails.
  if (replyCode === 421 && command !== 'RCPT TO') return 'connection';
  if (!MESSAGE_COMMANDS.includes(command ?? '') || LOGIN_CODES.includes(replyCode)) return 'account';
  const status = /^\d{3}[ -]#?[45]\.(\d{1,3}\.\d{1,3})\b/.exec(reply)?.[1] ?? '';
  const text = reply
    .split(/\s+/)
    .filter((word) => !word.includes('@'))
    .join(' ');
  if (ACCOUNT_STATUSES.includes(status) || SENDER_TEXT.test(text)) return 'account';
  if (replyCode === 552 || MESSAGE_STATUSES.includes(status)) return 'message';
  if (command === 'MAIL FROM') return 'account';
  if (command !== 'RCPT TO' || replyCode < 500) return 'message';
  // A policy rejection (5.7.x) is about the sender. Treating it as a bounce would let a blocked network suppress everyone.
  const isAboutAddress =
    status === '' ? MAILBOX_CODES.includes(replyCode) && !POLICY_TEXT.test(text) : RECIPIENT_STATUSES.includes(status);
  return isAboutAddress ? 'recipient' : 'message';
}
