import { createHash } from 'node:crypto';
import { Inject, Injectable } from '@nestjs/common';
import type { SendMailOptions } from 'nodemailer';
import { encodeWord } from 'nodemailer/lib/mime-funcs';
import { SpanKind } from '@opentelemetry/api';
import { EMAIL_CONFIG } from '../config.js';
import type { EmailConfig } from '../config.js';
import type { SendEmail } from '../gen/trunkline/email/v1/email_pb.js';
import { inSpan } from '../traces.js';
import type { AttachedFile } from './attachments.js';
import { SmtpPool } from './smtp-pool.js';

/** Turns jobs into MIME messages, and sends them. */
@Injectable()
export class Smtp {
  constructor(
    private readonly pool: SmtpPool,
    @Inject(EMAIL_CONFIG) private readonly config: EmailConfig,
  ) {}

  /** Resolves with the Message-ID once the server has accepted the e-mail. Rejects with an `SmtpError`. */
  async send(email: SendEmail, files: readonly AttachedFile[]): Promise<string> {
    const messageId = this.#messageId(email);
    await inSpan('smtp send', { kind: SpanKind.CLIENT }, () =>
      this.pool.send({
        from: this.config.from,
        to: { name: '', address: email.to },
        messageId,
        subject: literalSubject(email.subject),
        text: email.text,
        ...(email.html === '' ? {} : { html: email.html }),
        attachments: files.map(toNodemailerAttachment),
        headers: { 'X-Trunkline-Id': email.id, ...unsubscribeHeaders(email.unsubscribeUrl) },
        disableFileAccess: true,
        disableUrlAccess: true,
      }),
    );
    return messageId;
  }

  /**
   * Derived from the job ID. If the server's final reply is lost, the e-mail is sent again, and many mailboxes drop the
   * duplicate by this ID.
   */
  #messageId({ id }: SendEmail): string {
    const domain = /@([^>\s]+)/.exec(this.config.from)?.[1] ?? 'localhost';
    return `<${createHash('sha256').update(id).digest('hex').slice(0, 40)}@${domain}>`;
  }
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
