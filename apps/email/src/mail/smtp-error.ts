import { type FailureScope, scopeOf } from './smtp-replies.js';

/** What a server replies to an address with invalid syntax (RFC 5321, section 4.2.3). */
const BAD_ADDRESS_CODE = 553;

/** The SMTP server rejected an e-mail or did not reply. */
export class SmtpError extends Error {
  constructor(
    /** The server's reply code. Without a reply it is 0, or 553 for an invalid recipient. */
    readonly replyCode: number,
    readonly scope: FailureScope,
    message: string,
    options?: ErrorOptions,
  ) {
    super(message, options);
    this.name = 'SmtpError';
  }

  /** A 5xx reply about this e-mail or its recipient is final (RFC 5321, section 4.2.1); anything else may succeed later. */
  get isPermanent(): boolean {
    return this.replyCode >= 500 && this.replyCode < 600 && this.scope !== 'account';
  }
}

/** An error from nodemailer. The reply fields are missing if the server did not reply. */
export interface SmtpFailure extends Error {
  readonly code?: string;
  /** Node's code, for an error of the socket. */
  readonly originalCode?: string;
  readonly responseCode?: number;
  readonly response?: string;
  readonly command?: string;
}

export function toSmtpError(cause: SmtpFailure, server: string, from: string): SmtpError {
  const { code, responseCode, response = '', message } = cause;
  const where = `the mail server ${server} (SMTP_URL)`;
  if (isTlsFailure(cause)) {
    return new SmtpError(0, 'connection', `TLS failed with ${where}: ${message.trim()}`, { cause });
  }
  if (responseCode !== undefined) {
    return new SmtpError(responseCode, scopeOf(responseCode, response, commandOf(cause), from), response, { cause });
  }
  if (code === 'EENVELOPE') {
    // Nodemailer refuses some addresses before it asks the server.
    return message.startsWith('Invalid sender')
      ? new SmtpError(0, 'account', `${message}: write EMAIL_FROM as Name <name@example.com>`, { cause })
      : new SmtpError(BAD_ADDRESS_CODE, 'message', message, { cause });
  }
  if (code === 'EAUTH') return new SmtpError(0, 'account', `cannot log in to ${where}: ${message}`, { cause });
  // A port that expects TLS from the start sends no greeting in plain text.
  const mayNeedTls = server.startsWith('smtp:') && message.startsWith('Greeting');
  const hint = mayNeedTls ? 'if its port expects TLS, use smtps://' : 'is it running?';
  return new SmtpError(0, 'connection', `no SMTP reply from ${where}: ${message}; ${hint}`, { cause });
}

function isTlsFailure({ code, originalCode = '', response, message }: SmtpFailure): boolean {
  if (code === 'ETLS' || /SSL|TLS|CERT|SIGNATURE|ISSUER/.test(originalCode)) return true;
  return response === undefined && /\bTLS\b/.test(message);
}

/**
 * The SMTP command that failed. With pipelining, nodemailer reports a 421 reply to RCPT TO as a closed connection
 * (`CONN`). It reports no other reply that way, so that case is mapped back to RCPT TO.
 */
function commandOf({ command, message }: SmtpFailure): string | undefined {
  return command === 'CONN' && message.startsWith('Server closed the connection: 421') ? 'RCPT TO' : command;
}
