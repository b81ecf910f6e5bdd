/**
 * What a failed SMTP exchange is about.
 *
 * - `connection`: the server sent no reply, or is closing the connection, or TLS has failed.
 * - `account`: the server rejects this client, its login or its sender address, or limits it. Every e-mail would fail.
 * - `recipient`: the mailbox is unknown or disabled.
 * - `message`: this e-mail only.
 */
export type FailureScope = 'connection' | 'account' | 'recipient' | 'message';

const MESSAGE_COMMANDS = ['MAIL FROM', 'RCPT TO', 'DATA'];
/** Authentication is required or has failed (RFC 4954). */
const LOGIN_CODES = [530, 534, 535, 538];

// Subject and detail of enhanced status codes (RFC 3463).
/** Statuses that affect every e-mail: a bad sender address, or a mail system that is full, stopped or congested. */
const ACCOUNT_STATUSES = ['1.7', '1.8', '3.1', '3.2', '4.5'];
/** An unknown, moved or disabled mailbox, or a domain that takes no mail (RFC 7505). */
const MAILBOX_STATUSES = ['1.1', '1.6', '1.10', '2.1'];
/** Enhanced status codes that name no cause, so the reply's text must decide. */
const VAGUE_STATUSES = ['', '0.0', '1.0', '2.0', '3.0', '5.0'];
/**
 * Statuses that concern only one e-mail: it is too large, or has a non-ASCII address. A server may report both in reply
 * to MAIL FROM.
 */
const MESSAGE_STATUSES = ['2.3', '3.4', '6.7'];
const FULL_MAILBOX_STATUS = '2.2';

// Many servers send no status, or a misleading one. The patterns apply to the reply's text in lower case.
/**
 * Matches a rejection of the client, its greeting or its sender. The command does not reveal these: Postfix and Exim
 * report them only in reply to RCPT TO, and Exchange after DATA.
 */
const SENDER_TEXT =
  /\bsender (address rejected|verify failed|unknown)|unknown sender|(helo command|client host) rejected|sendasdenied|auth(entication)? (is )?required|must authenticate/;
/**
 * Matches an unknown or disabled sender. Servers use the same words for a bad recipient, so the text must name the
 * sender.
 */
const BAD_SENDER_TEXT =
  /\b(sender('s)?|sending|your|from) (e?-?mail )?(account|address|domain|mailbox|user)( is| was| has been)? (unknown|not found|disabled|deactivated|suspended|locked|does(n't| not) exist)|(invalid|no such) sender|outgoing mail.* suspended/;
/** The phrases with which Exchange, GMX and Zoho report that the sending account has reached a limit. */
const PROVIDER_LIMIT_TEXT = /(submission|shutoff)quota|outboundspam|failure sending mail|unusual sending activity/;
/** The words of Amazon SES and SendGrid for a stopped account and an unverified sender. */
const PROVIDER_SENDER_TEXT =
  /\bsending (is |was |has been )?(temporarily )?(paused|suspended|disabled)|verified sender identity/;
/** Amazon SES says this of a sender, and in its sandbox also of a recipient. Only the addresses in the reply differ. */
const IDENTITY_TEXT = /email address is not verified|not authorized to perform .ses:/;
const LIMIT_TEXT = /limit|quota|exceed|too many|throttl|\brate\b/;
/**
 * If a reply about a limit has these words, the limit applies to one recipient, domain or message, and not to the whole
 * account.
 */
const NARROW_LIMIT_TEXT =
  /receiv|incoming|mailbox|inbox|storage|size|length|\bhops?\b|recipient('s| is| has| thread| rate| quota| over)|(for|to) (this |that |the )?(domain|recipient|destination)\b/;
/**
 * Matches a sending limit. In a 5xx reply, such a limit is the sender's, even if the text also mentions a mailbox or a
 * domain.
 */
const SENDING_LIMIT_TEXT = /(sending|outgoing|outbound) (limit|quota)(?!.*\b(recipient|destination)\b)/;
const SENDING_TEXT =
  /\bsend(ing|er)\b|outgoing|outbound|relay|\byour?\b(?! (message|e?-?mail)\b(?! (limit|quota|rate)))|daily|hourly|per (minute|hour|day|month)/;
const RATE_TEXT = /\brate|throttl|too many (messages|e?-?mails|recipients)|(message|account) limit/;
const UNKNOWN_MAILBOX_TEXT =
  /\b(no such|unknown|invalid|not a valid|non-?existent) (local )?(user|mailbox|recipient|account)|no mailbox here|(user|mailbox|recipient|account|address)( is| was| has been)? (unknown|not found|disabled|deactivated|does(n't| not) exist)/;
const OTHER_CAUSE_TEXT =
  /limit|quota|too many|\brate\b|\bfull\b|temporar|try again|spam|block|blacklist|policy|reputation|relay(ing)? (access )?(denied|not)/;

/**
 * Classifies an error reply by its code, its enhanced status, its text and the command that it responds to. `from` is the
 * e-mail's sender, with or without a name.
 */
export function scopeOf(replyCode: number, reply: string, command: string | undefined, from: string): FailureScope {
  // Servers also throttle one domain with 421. If the server is really stopping, the next connection fails.
  if (replyCode === 421 && command !== 'RCPT TO') return 'connection';
  if (!MESSAGE_COMMANDS.includes(command ?? '') || LOGIN_CODES.includes(replyCode)) return 'account';
  const { status, text } = parse(reply);
  if ([SENDER_TEXT, BAD_SENDER_TEXT, PROVIDER_LIMIT_TEXT].some((pattern) => pattern.test(text))) return 'account';
  if (PROVIDER_SENDER_TEXT.test(text)) return 'account';
  if (IDENTITY_TEXT.test(text)) return namesOnlyOthers(reply, from) ? 'message' : 'account';
  if (replyCode >= 500 && SENDING_LIMIT_TEXT.test(text)) return 'account';
  if (MESSAGE_STATUSES.includes(status)) return 'message';
  const isLimit = LIMIT_TEXT.test(text);
  const isNarrow = status === FULL_MAILBOX_STATUS || (isLimit && NARROW_LIMIT_TEXT.test(text));
  if (command === 'MAIL FROM') return replyCode === 552 && /size|large|big/.test(text) ? 'message' : 'account';
  if (isNarrow) return 'message';
  // A rate limit that names neither sender nor recipient may apply to only one recipient domain. If the reply is
  // temporary, deferring this e-mail is right either way, so only a 5xx reply is blamed on the account.
  const isAccountLimit = isLimit && (SENDING_TEXT.test(text) || (replyCode >= 500 && RATE_TEXT.test(text)));
  if (isAccountLimit || ACCOUNT_STATUSES.includes(status)) return 'account';
  if (command !== 'RCPT TO' || replyCode < 500 || namesOtherCause(reply)) return 'message';
  // RFC 5321 also uses 550 for policy rejections, so the code alone proves nothing. 556 is a domain without mail.
  const isUnknown = VAGUE_STATUSES.includes(status) && (replyCode === 556 || UNKNOWN_MAILBOX_TEXT.test(text));
  return isUnknown || MAILBOX_STATUSES.includes(status) ? 'recipient' : 'message';
}

/**
 * Whether a rejection says that it is temporary, or is due to a policy, a limit or the message. The recipient's mailbox
 * may then be valid.
 */
export function namesOtherCause(reply: string): boolean {
  const { isTemporary, status, text } = parse(reply);
  const isOtherStatus = status.startsWith('7.') || [FULL_MAILBOX_STATUS, ...MESSAGE_STATUSES].includes(status);
  return isTemporary || isOtherStatus || OTHER_CAUSE_TEXT.test(text);
}

/** Whether the reply contains addresses, none of which is the sender's. */
function namesOnlyOthers(reply: string, from: string): boolean {
  const addressesIn = (text: string): string[] => text.toLowerCase().match(/[\w.+=-]{1,64}@[\w.-]*\w/g) ?? [];
  const named = addressesIn(reply);
  return named.length > 0 && !addressesIn(from).some((address) => named.includes(address));
}

/**
 * Splits a reply into its enhanced status code and its lower-case text. The code follows the reply code, or stands at
 * the end, as in qmail's `(#5.7.1)`. Addresses and links are removed from the text, because they may contain any word.
 */
function parse(reply: string): { isTemporary: boolean; status: string; text: string } {
  const [, statusClass, status = ''] = /(?:^\d{3}[ -]|#)([45])\.(\d{1,3}\.\d{1,3})\b/.exec(reply) ?? [];
  const words = reply.replaceAll(/^\d{3}[ -]([45]\.\d+\.\d+)?/gm, '').split(/\s+/);
  const text = words.filter((word) => !/@|:\/\//.test(word)).join(' ');
  return { isTemporary: statusClass === '4', status, text: text.toLowerCase() };
}
