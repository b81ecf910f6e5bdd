import { create } from '@bufbuild/protobuf';
import { Inject, Injectable, type OnApplicationShutdown, type OnModuleDestroy } from '@nestjs/common';
import { Bus, type RegisteredHandler, Reject, RetryLater, Subscribe, TrunklineError } from '@trunkline/nest';
import { EMAIL_CONFIG } from '../config.js';
import type { EmailConfig } from '../config.js';
import { EmailProgressed, EmailSent, OrderPlaced, SendEmail } from '../contracts.js';
import {
  EmailProgressSchema,
  EmailSentSchema,
  EmailStep,
  type SendEmail as SendEmailJob,
  SuppressionReason,
} from '../gen/trunkline/email/v1/email_pb.js';
import { OrderPlacedEvent } from '../order.js';
import { SuppressionList } from '../recipients/suppressions.js';
import { Attachments } from './attachments.js';
import { EmailComposer } from './email-composer.js';
import { SmtpOutage } from './outage.js';
import { Smtp, SmtpError } from './smtp.js';

/** How long shutdown waits for e-mails in flight. */
const DRAIN_MS = 10_000;
/** The retry delay during an SMTP outage. The retry also waits until sending has resumed. */
const OUTAGE_RETRY_MS = 1_000;
/** The longest delay after the account was rejected. The bus's limit of 1,000 deliveries then lasts over three days. */
const MAX_REJECTED_RETRY_MS = 300_000;
/** The retry delay while the attachment store is unavailable. */
const STORE_RETRY_MS = 10_000;

/** Queues a confirmation for each order, and sends queued e-mails over SMTP. */
@Injectable()
export class EmailWorker implements OnModuleDestroy, OnApplicationShutdown {
  readonly #handler: RegisteredHandler;
  readonly outage: SmtpOutage;

  constructor(
    private readonly bus: Bus,
    private readonly composer: EmailComposer,
    private readonly smtp: Smtp,
    private readonly suppressions: SuppressionList,
    private readonly attachments: Attachments,
    @Inject(EMAIL_CONFIG) { concurrency, domainPerSecond }: EmailConfig,
  ) {
    // Registered with `bus.work`, because the options of `@Work` cannot come from the configuration.
    this.#handler = bus.work(SendEmail, (job, { attempt }) => this.send(job, attempt), {
      concurrency,
      order: 'key',
      idempotent: { ttlMs: 86_400_000 },
      rate: { count: domainPerSecond, perMs: 1_000, by: ({ key }) => key?.split('@').at(-1) ?? '' },
    });
    this.outage = new SmtpOutage(this.#handler, () => smtp.isReachable());
  }

  @Subscribe(OrderPlaced)
  async confirm(order: OrderPlacedEvent): Promise<void> {
    await this.enqueue(this.composer.confirmation(order));
  }

  async enqueue(email: SendEmailJob): Promise<void> {
    this.#reportProgress(email, EmailStep.QUEUED);
    await this.bus.enqueue(SendEmail, email, { key: email.to.toLowerCase(), dedupeId: email.id });
  }

  async send(job: SendEmailJob, delivery = 1): Promise<void> {
    const suppression = await this.suppressions.find(job.to, job.unsubscribeUrl === '');
    if (suppression !== undefined) {
      this.#reportProgress(job, EmailStep.LEFT_OUT, suppression.detail);
      return await this.attachments.remove(job.attachments);
    }
    try {
      const messageId = await this.attachments.withFiles(job.attachments, (files) => this.smtp.send(job, files));
      this.outage.accountAccepted();
      const sent = create(EmailSentSchema, { id: job.id, to: job.to, messageId, sentAtMs: BigInt(Date.now()) });
      await this.bus.publish(EmailSent, sent, { key: job.to.toLowerCase() });
      this.#reportProgress(job, EmailStep.SENT);
    } catch (reason) {
      if (reason instanceof SmtpError) return await this.#handleSmtpError(job, reason, delivery);
      if (!wasAlreadySent(reason)) throw this.#handleAttachmentError(job, reason);
    }
    await this.attachments.remove(job.attachments);
  }

  /** Throws the error that makes the bus retry or dead-letter an e-mail that the server did not accept. */
  async #handleSmtpError(job: SendEmailJob, reason: SmtpError, delivery: number): Promise<never> {
    this.#reportProgress(job, reason.isPermanent ? EmailStep.DIED : EmailStep.RETRIED, reason.message);
    if (reason.scope === 'account') {
      this.outage.accountRejected(reason.message);
      throw new RetryLater(Math.min(MAX_REJECTED_RETRY_MS, OUTAGE_RETRY_MS * 2 ** (delivery - 1)), reason.message);
    }
    if (reason.scope !== 'connection') this.outage.accountAccepted();
    else if (await this.outage.checkForOutage(reason.message)) throw new RetryLater(OUTAGE_RETRY_MS, reason.message);
    if (!reason.isPermanent) throw reason;
    if (reason.scope === 'recipient') await this.suppressions.add(job.to, SuppressionReason.BOUNCED, reason.message);
    throw new Reject(`SMTP ${reason.message}`);
  }

  /**
   * Reports a failure to fetch attachments, and turns a store outage into a retry. Other errors are returned unchanged.
   */
  #handleAttachmentError(job: SendEmailJob, reason: unknown): unknown {
    if (!(reason instanceof TrunklineError)) return reason;
    const { code, message } = reason;
    if (code === 'PAYLOAD_LOST') this.#reportProgress(job, EmailStep.DIED, message);
    if (code !== 'STORE_UNAVAILABLE') return reason;
    this.#reportProgress(job, EmailStep.RETRIED, message);
    return new RetryLater(STORE_RETRY_MS, message);
  }

  /** Publishes a progress event without waiting. Losing the event does not affect the e-mail. */
  #reportProgress({ id, to, subject }: SendEmailJob, step: EmailStep, detail = ''): void {
    const event = create(EmailProgressSchema, { id, to, subject, step, detail, atMs: BigInt(Date.now()) });
    this.bus.publish(EmailProgressed, event, { key: id }).catch(() => {});
  }

  async onModuleDestroy(): Promise<void> {
    this.outage.close();
    await this.#handler.close(DRAIN_MS);
  }

  onApplicationShutdown(): void {
    this.smtp.close();
  }
}

/** Removed attachments prove that the e-mail was sent, and that the process crashed before acknowledging the job. */
function wasAlreadySent(reason: unknown): boolean {
  return reason instanceof TrunklineError && reason.code === 'PAYLOAD_REMOVED';
}
