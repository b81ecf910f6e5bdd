import { Injectable } from '@nestjs/common';
import { Bus, RetryLater, TrunklineError, Work } from 'trunkline';
import { RequestEmail } from '../contracts.js';
import type { SendEmail } from '../gen/trunkline/email/v1/email_pb.js';
import { Notifications } from './notifications.js';

/** How long a repeated request is dropped: a week. */
const DEDUPE_MS = 604_800_000;
/** The retry delay while the queue of e-mails is full or unavailable. */
const RETRY_MS = 5_000;

/**
 * Drops repeated requests before they reach the queue of e-mails. The broker keeps a `dedupeId` in its log, whereas it
 * may forget a finished job at any time.
 */
@Injectable()
export class EmailRequests {
  constructor(
    private readonly bus: Bus,
    private readonly notifications: Notifications,
  ) {}

  async accept(email: SendEmail): Promise<void> {
    const key = email.to.toLowerCase();
    try {
      await this.bus.enqueue(RequestEmail, email, { key, dedupeId: email.id, dedupeMs: DEDUPE_MS });
    } catch (reason) {
      if (!(reason instanceof TrunklineError && reason.code === 'UNSUPPORTED')) throw reason;
      // Apache Kafka cannot drop duplicates. The key still keeps two processes from queueing the e-mail concurrently.
      await this.bus.enqueue(RequestEmail, email, { key });
    }
  }

  @Work(RequestEmail, { order: 'key', concurrency: 100 })
  async forward(email: SendEmail): Promise<void> {
    await this.notifications.enqueue(email).catch((reason: unknown) => {
      throw reason instanceof TrunklineError && reason.retriable ? new RetryLater(RETRY_MS, reason.message) : reason;
    });
  }
}
