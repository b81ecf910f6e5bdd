import { createHash } from 'node:crypto';
import { type SendMailOptions, type Transporter, createTransport } from 'nodemailer';
import { encodeWord } from 'nodemailer/lib/mime-funcs';
import { SpanKind } from '@opentelemetry/api';
import type { SendEmail } from '../gen/trunkline/email/v1/email_pb.js';
import { inSpan } from '../traces.js';
import type { AttachedFile } from './attachments.js';
import { type FailureScope, scopeOf } from './smtp-replies.js';

/** The timeout for connecting, for the greeting, and for each reply of the server. */
const SMTP_TIMEOUT_MS = 20_000;

/** The SMTP server rejected an e-mail or did not reply. */
export class SmtpError extends Error {
  constructor(
    /** The server's reply code; 0 if it sent none. */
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

/** Sends e-mails over a pool of SMTP connections. */
export class Smtp {
  readonly #transport: Transporter;
  readonly #server: string;

  constructor(
    url: string,
    readonly from: string,
    maxConnections: number,
  ) {
    const { protocol, hostname, port, username, password } = new URL(url);
    this.#server = `${protocol}//${hostname}${port === '' ? '' : `:${port}`}`;
    this.#transport = createTransport({
      pool: true,
      maxConnections: maxConnections,
      host: hostname,
      port: port === '' ? (protocol === 'smtps:' ? 465 : 587) : Number(port),
      secure: protocol === 'smtps:',
      ...(username === '' ? {} : { auth: { user: decodeURIComponent(username), pass: decodeURIComponent(password) } }),
      connectionTimeout: SMTP_TIMEOUT_MS,
      greetingTimeout: SMTP_TIMEOUT_MS,
      socketTimeout: SMTP_TIMEOUT_MS,
    });
  }

  /** Resolves with the Message-ID once the server has accepted the e-mail. Rejects with {@link SmtpError}. */
  send(email: SendEmail, files: readonly AttachedFile[]): Promise<string> {
    return inSpan('smtp send', { kind: SpanKind.CLIENT }, () => this.#send(email, files));
  }

  async #send(email: SendEmail, files: readonly AttachedFile[]): Promise<string> {
    try {
      const sent = await this.#transport.sendMail({
        from: this.from,
        to: { name: '', address: email.to },
        messageId: this.#messageId(email),
        subject: literalSubject(email.subject),
        text: email.text,
        ...(email.html === '' ? {} : { html: email.html }),
        attachments: files.map(toNodemailerAttachment),
        headers: { 'X-Trunkline-Id': email.id, ...unsubscribeHeaders(email.unsubscribeUrl) },
        disableFileAccess: true,
        disableUrlAccess: true,
      });
      return String(sent.messageId);
    } catch (reason) {
      const { responseCode, response = '', message: text } = reason as SmtpFailure;
      if (responseCode !== undefined) {
        const scope = scopeOf(responseCode, response, commandOf(reason as SmtpFailure));
        throw new SmtpError(responseCode, scope, response === '' ? text : response, { cause: reason });
      }
      const problem = `no SMTP reply from the mail server ${this.#server} (SMTP_URL): ${text}; is it running?`;
      throw new SmtpError(0, 'connection', problem, { cause: reason });
    }
  }

  /**
   * Derived from the job ID. If the server's final reply is lost, the e-mail is sent again, and many mailboxes drop the
   * duplicate by this ID.
   */
  #messageId({ id }: SendEmail): string {
    const domain = /@([^>\s]+)/.exec(this.from)?.[1] ?? 'localhost';
    return `<${createHash('sha256').update(id).digest('hex').slice(0, 40)}@${domain}>`;
  }

  close(): void {
    this.#transport.close();
  }
}

/** An error from nodemailer. The reply fields are missing if the server did not reply. */
interface SmtpFailure extends Error {
  readonly responseCode?: number;
  readonly response?: string;
  readonly command?: string;
}

/** With pipelining, nodemailer reports a 421 reply to RCPT TO as the end of the connection, and no other reply that way. */
function commandOf({ command, message }: SmtpFailure): string | undefined {
  return command === 'CONN' && message.startsWith('Server closed the connection: 421') ? 'RCPT TO' : command;
}

function toNodemailerAttachment({
  name,
  contentType,
  content,
}: AttachedFile): NonNullable<SendMailOptions['attachments']>[number] {
  return {
    filename: name,
    content: Buffer.from(content.buffer, content.byteOffset, content.byteLength),
    ...(contentType !== '' && { contentType }),
  };
}

/** Nodemailer passes ASCII through, so a mail client would decode text that looks like an encoded word (RFC 2047). */
function literalSubject(subject: string): string {
  return subject.includes('=?') ? encodeWord(subject, 'B', 52) : subject;
}

/** The headers that make mail clients show an unsubscribe button (RFC 8058). */
function unsubscribeHeaders(url: string): Record<string, string> {
  if (url === '') return {};
  return { 'List-Unsubscribe': `<${url}>`, 'List-Unsubscribe-Post': 'List-Unsubscribe=One-Click' };
}
