import { createHash } from 'node:crypto';
import { type SendMailOptions, type Transporter, createTransport } from 'nodemailer';
import { SpanKind } from '@opentelemetry/api';
import type { SendEmail } from '../gen/trunkline/email/v1/email_pb.js';
import { inSpan } from '../traces.js';
import type { AttachedFile } from './attachments.js';
import { type FailureScope, scopeOf } from './smtp-replies.js';

/** How long one e-mail may take, ms: to connect, to be greeted, and between two answers of the server. */
const SMTP_TIMEOUT_MS = 20_000;

/** What an SMTP server said to an e-mail that it did not take. */
export class SmtpRefused extends Error {
  constructor(
    /** The server's reply code; 0 if it sent none. */
    readonly replyCode: number,
    readonly scope: FailureScope,
    message: string,
    options?: ErrorOptions,
  ) {
    super(message, options);
    this.name = 'SmtpRefused';
  }

  /** A 5xx reply about this e-mail or its recipient is final (RFC 5321, section 4.2.1); anything else may succeed later. */
  get final(): boolean {
    return this.replyCode >= 500 && this.replyCode < 600 && this.scope !== 'account';
  }
}

/** Sends e-mails over a few kept connections. */
export class Smtp {
  readonly #transport: Transporter;
  readonly #server: string;

  constructor(
    url: string,
    readonly from: string,
    connectionsMax: number,
  ) {
    const { protocol, hostname, port, username, password } = new URL(url);
    this.#server = `${protocol}//${hostname}${port === '' ? '' : `:${port}`}`;
    this.#transport = createTransport({
      pool: true,
      maxConnections: connectionsMax,
      host: hostname,
      port: port === '' ? (protocol === 'smtps:' ? 465 : 587) : Number(port),
      secure: protocol === 'smtps:',
      ...(username === '' ? {} : { auth: { user: decodeURIComponent(username), pass: decodeURIComponent(password) } }),
      connectionTimeout: SMTP_TIMEOUT_MS,
      greetingTimeout: SMTP_TIMEOUT_MS,
      socketTimeout: SMTP_TIMEOUT_MS,
    });
  }

  /** Resolves with the Message-ID once the server has taken the e-mail; rejects with {@link SmtpRefused}. */
  send(email: SendEmail, files: readonly AttachedFile[]): Promise<string> {
    return inSpan('smtp send', { kind: SpanKind.CLIENT }, () => this.#send(email, files));
  }

  /** Whether the server takes connections, and the password. */
  async answers(): Promise<boolean> {
    return this.#transport.verify().then(
      () => true,
      () => false,
    );
  }

  async #send(email: SendEmail, files: readonly AttachedFile[]): Promise<string> {
    try {
      const sent = await this.#transport.sendMail({
        from: this.from,
        to: { name: '', address: email.to },
        messageId: this.#messageId(email),
        subject: email.subject,
        text: email.text,
        ...(email.html === '' ? {} : { html: email.html }),
        attachments: files.map(attached),
        headers: { 'X-Trunkline-Id': email.id, ...oneClick(email.unsubscribeUrl) },
        disableFileAccess: true,
        disableUrlAccess: true,
      });
      return String(sent.messageId);
    } catch (reason) {
      const { responseCode, response = '', command, message: text } = reason as SmtpFailure;
      if (responseCode !== undefined) {
        const scope = scopeOf(responseCode, response, command);
        throw new SmtpRefused(responseCode, scope, response === '' ? text : response, { cause: reason });
      }
      const why = `the mail server ${this.#server} (SMTP_URL) did not answer as one: ${text}; is it running?`;
      throw new SmtpRefused(0, 'connection', why, { cause: reason });
    }
  }

  /** The same each time: when the server's last answer is lost, its e-mail is sent again, and many inboxes drop the twin. */
  #messageId({ id }: SendEmail): string {
    const domain = /@([^>\s]+)/.exec(this.from)?.[1] ?? 'localhost';
    return `<${createHash('sha256').update(id).digest('hex').slice(0, 40)}@${domain}>`;
  }

  close(): void {
    this.#transport.close();
  }
}

/** What nodemailer rejects with; the server's answer is missing when there was none. */
interface SmtpFailure extends Error {
  readonly responseCode?: number;
  readonly response?: string;
  readonly command?: string;
}

function attached({ name, contentType, content }: AttachedFile): NonNullable<SendMailOptions['attachments']>[number] {
  return {
    filename: name,
    content: Buffer.from(content.buffer, content.byteOffset, content.byteLength),
    ...(contentType !== '' && { contentType }),
  };
}

/** Lets mail programs show a button that leaves the list (RFC 8058). */
function oneClick(url: string): Record<string, string> {
  if (url === '') return {};
  return { 'List-Unsubscribe': `<${url}>`, 'List-Unsubscribe-Post': 'List-Unsubscribe=One-Click' };
}
