import { Injectable, type OnModuleInit } from '@nestjs/common';
import { Bus, RetryLater, TrunklineError, json, proto, queue } from 'trunkline';
import { SendEmailSchema } from '../gen/trunkline/email/v1/email_pb.js';
import { EmailQueue } from './email-queue.js';
import { type NewsletterBatch, Newsletters } from './newsletters.js';

/** An e-mail from `POST /emails`, on its way to `email.send`. */
export const RequestEmail = queue('email.requests', proto(SendEmailSchema));

/** Some readers of a newsletter, whose e-mails are to be queued. The sender awaits the result. */
export const ExpandNewsletter = queue('email.newsletter-batches', json<NewsletterBatch>(), {
  tracked: true,
  result: json<'queued'>(),
});

/** The retry delay while the queue of e-mails is full or unavailable. */
const RETRY_MS = 5_000;

/** Finishes the jobs in two queues that the sample no longer sends to. A new installation does not have them. */
@Injectable()
export class RetiredQueues implements OnModuleInit {
  constructor(
    private readonly bus: Bus,
    private readonly emails: EmailQueue,
    private readonly newsletters: Newsletters,
  ) {}

  async onModuleInit(): Promise<void> {
    if (!(await this.bus.prepared.capabilities.hasChannel(RequestEmail.name))) return;
    this.bus.work(RequestEmail, (email) => this.emails.add(email).catch(retryLater));
    this.bus.work(ExpandNewsletter, async (batch) => {
      await this.newsletters.queueBatch(batch).catch(retryLater);
      return 'queued' as const;
    });
  }
}

function retryLater(reason: unknown): never {
  throw reason instanceof TrunklineError && reason.retriable ? new RetryLater(RETRY_MS, reason.message) : reason;
}
