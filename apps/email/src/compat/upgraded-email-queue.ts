import { Injectable, type OnModuleInit } from '@nestjs/common';
import { RetryLater, type TrackedEnqueueOptions, TrunklineError } from 'trunkline';
import { SendEmail, WEEK_MS } from '../contracts.js';
import type { SendEmail as Email } from '../gen/trunkline/email/v1/email_pb.js';
import { EmailQueue, jobIdOf } from '../mail/email-queue.js';
import { RequestEmail, hasChannel, hasEarlierQueues } from './earlier-queues.js';

/** How the ids of `POST /emails` start. */
const REQUEST_PREFIX = 'email-';
/** The retry delay while the queue of e-mails is full or unavailable. */
const RETRY_MS = 5_000;

/** Queues single e-mails as version 0.3.0 does, if that has run here. */
@Injectable()
export class UpgradedEmailQueue extends EmailQueue implements OnModuleInit {
  #isUpgraded = false;
  #wasLogBased = false;

  async onModuleInit(): Promise<void> {
    this.#isUpgraded = await hasEarlierQueues(this.bus);
    this.#wasLogBased =
      !(await this.bus.supports(SendEmail, 'jobStore')) || (await hasChannel(this.bus, `${SendEmail.name}.tl-jobs`));
    if (!this.#isUpgraded) return;
    this.bus.work(RequestEmail, (email) => this.#addUnlessSent(email).catch(retryLater), {
      order: 'key',
      concurrency: 100,
    });
  }

  override async add(email: Email): Promise<void> {
    if (!this.#isUpgraded) return await super.add(email);
    if (!email.id.startsWith(REQUEST_PREFIX)) return await this.#addUnlessSent(email);
    const once = (await this.bus.supports(RequestEmail, 'dedupeMs')) && { dedupeId: email.id, dedupeMs: WEEK_MS };
    await this.bus.enqueue(RequestEmail, email, { key: email.to.toLowerCase(), ...once });
  }

  /** The jobs from before the queue's move to the job store have no `dedupeMs`. */
  protected override async enqueue(email: Email, placement: TrackedEnqueueOptions): Promise<boolean> {
    const job = this.#wasLogBased ? await this.bus.job(SendEmail, jobIdOf(email)).status() : undefined;
    return job === undefined && (await super.enqueue(email, placement));
  }

  async #addUnlessSent(email: Email): Promise<void> {
    const { id, to } = email;
    if ((await this.bus.job(SendEmail, id).status())?.state === 'completed') return;
    await this.bus.enqueue(SendEmail, email, { id, dedupeId: id, key: to.toLowerCase(), priority: 'high' });
  }
}

function retryLater(reason: unknown): never {
  throw reason instanceof TrunklineError && reason.retriable ? new RetryLater(RETRY_MS, reason.message) : reason;
}
