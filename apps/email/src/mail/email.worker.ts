import { create } from '@bufbuild/protobuf';
import { Inject, Injectable, type OnApplicationShutdown, type OnModuleDestroy } from '@nestjs/common';
import { Bus, type HandlerLane, Reject, RetryLater, Subscribe, TrunklineError } from '@trunkline/nest';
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
import { Letters } from './letters.js';
import { Outage } from './outage.js';
import { Smtp, SmtpRefused } from './smtp.js';

/** What e-mails under way may take when the service ends, ms. */
const DRAIN_MS = 10_000;
/** When an e-mail that met no server is looked at again, ms; not before the server answers. */
const AWAY_MS = 1_000;
/** The longest delay after the account was rejected. The bus's limit of 1,000 deliveries then lasts over three days. */
const REJECTED_MAX_MS = 300_000;
/** When an e-mail whose attachments cannot be fetched is looked at again, ms. */
const STORE_AWAY_MS = 10_000;

/** Turns orders into e-mails, and e-mails into SMTP. */
@Injectable()
export class EmailWorker implements OnModuleDestroy, OnApplicationShutdown {
  readonly #sending: HandlerLane;
  readonly outage: Outage;

  constructor(
    private readonly bus: Bus,
    private readonly letters: Letters,
    private readonly smtp: Smtp,
    private readonly suppressions: SuppressionList,
    private readonly attachments: Attachments,
    @Inject(EMAIL_CONFIG) { concurrency, domainPerSecond }: EmailConfig,
  ) {
    // Not by @Work: a decorator knows nothing of the configuration.
    this.#sending = bus.work(SendEmail, (job, { attempt }) => this.send(job, attempt), {
      concurrency,
      order: 'key',
      idempotent: { ttlMs: 86_400_000 },
      rate: { count: domainPerSecond, perMs: 1_000, by: ({ key }) => key?.split('@').at(-1) ?? '' },
    });
    this.outage = new Outage(this.#sending, () => smtp.answers());
  }

  @Subscribe(OrderPlaced)
  async confirm(order: OrderPlacedEvent): Promise<void> {
    await this.enqueue(this.letters.confirmation(order));
  }

  async enqueue(email: SendEmailJob): Promise<void> {
    this.#tell(email, EmailStep.QUEUED);
    await this.bus.enqueue(SendEmail, email, { key: email.to.toLowerCase(), dedupeId: email.id });
  }

  async send(job: SendEmailJob, delivery = 1): Promise<void> {
    const whyNot = await this.suppressions.whyNot(job.to, job.unsubscribeUrl === '');
    if (whyNot !== undefined) {
      this.#tell(job, EmailStep.LEFT_OUT, whyNot.detail);
      return await this.attachments.remove(job.attachments);
    }
    try {
      const messageId = await this.attachments.lend(job.attachments, (files) => this.smtp.send(job, files));
      this.outage.accountAccepted();
      const sent = create(EmailSentSchema, { id: job.id, to: job.to, messageId, sentAtMs: BigInt(Date.now()) });
      await this.bus.publish(EmailSent, sent, { key: job.to.toLowerCase() });
      this.#tell(job, EmailStep.SENT);
    } catch (reason) {
      if (reason instanceof SmtpRefused) return await this.#refused(job, reason, delivery);
      if (!isSentBefore(reason)) throw this.#withoutFiles(job, reason);
    }
    await this.attachments.remove(job.attachments);
  }

  /** Throws what is to become of an e-mail that the server did not take. */
  async #refused(job: SendEmailJob, reason: SmtpRefused, delivery: number): Promise<never> {
    this.#tell(job, reason.final ? EmailStep.DIED : EmailStep.RETRIED, reason.message);
    if (reason.scope === 'account') {
      this.outage.accountRejected(reason.message);
      throw new RetryLater(Math.min(REJECTED_MAX_MS, AWAY_MS * 2 ** (delivery - 1)), reason.message);
    }
    if (reason.scope !== 'connection') this.outage.accountAccepted();
    else if (await this.outage.isOn(reason.message)) throw new RetryLater(AWAY_MS, reason.message);
    if (!reason.final) throw reason;
    if (reason.scope === 'recipient') await this.suppressions.add(job.to, SuppressionReason.BOUNCED, reason.message);
    throw new Reject(`SMTP ${reason.message}`);
  }

  /** What is to become of an e-mail whose attachments cannot be had. Any other reason stays what it is. */
  #withoutFiles(job: SendEmailJob, reason: unknown): unknown {
    if (!(reason instanceof TrunklineError)) return reason;
    const { code, message } = reason;
    if (code === 'PAYLOAD_LOST') this.#tell(job, EmailStep.DIED, message);
    if (code !== 'STORE_UNAVAILABLE') return reason;
    this.#tell(job, EmailStep.RETRIED, message);
    return new RetryLater(STORE_AWAY_MS, message);
  }

  /** Nobody waits for it: an e-mail is none the worse when nobody hears of it. */
  #tell({ id, to, subject }: SendEmailJob, step: EmailStep, detail = ''): void {
    const made = create(EmailProgressSchema, { id, to, subject, step, detail, atMs: BigInt(Date.now()) });
    this.bus.publish(EmailProgressed, made, { key: id }).catch(() => {});
  }

  async onModuleDestroy(): Promise<void> {
    this.outage.close();
    await this.#sending.close(DRAIN_MS);
  }

  onApplicationShutdown(): void {
    this.smtp.close();
  }
}

/** Its attachments were removed, so it was sent: a crash came between that and the acknowledgement. */
function isSentBefore(reason: unknown): boolean {
  return reason instanceof TrunklineError && reason.code === 'PAYLOAD_REMOVED';
}
