import { createHash } from 'node:crypto';
import { Injectable, type OnModuleInit } from '@nestjs/common';
import type { JobState } from 'trunkline';
import { SendEmail } from '../contracts.js';
import type { SendEmail as Email } from '../gen/trunkline/email/v1/email_pb.js';
import { domainOf } from '../mail/email-queue.js';
import { type NewsletterBatch, NewsletterClosed, Newsletters } from '../mail/newsletters.js';
import { type BatchOutcome, ExpandNewsletter, hasEarlierQueues } from './earlier-queues.js';

const MAX_JOB_ID_LENGTH = 256;

/**
 * Queues newsletters as version 0.3.0 does, if that has run here. It looks up each reader's job first. Batches are jobs
 * whose key is the newsletter, so no other process can queue a reader after that lookup.
 */
@Injectable()
export class UpgradedNewsletters extends Newsletters implements OnModuleInit {
  #isUpgraded = false;

  async onModuleInit(): Promise<void> {
    this.#isUpgraded = await hasEarlierQueues(this.bus);
    if (this.#isUpgraded)
      this.bus.work(ExpandNewsletter, (batch) => this.#expand(batch), { order: 'key', concurrency: 4 });
  }

  protected override async queueBatch(batch: NewsletterBatch): Promise<number> {
    if (!this.#isUpgraded) return await super.queueBatch(batch);
    const { length: newCount } = await this.#newEmails(batch);
    const { id } = await this.bus.enqueue(ExpandNewsletter, batch, { key: batch.newsletter.id });
    if ((await this.bus.job(ExpandNewsletter, id).result()) === 'queued') return newCount;
    throw new NewsletterClosed(
      `the job store has forgotten who received newsletter ${batch.newsletter.id}; send to the remaining readers with another id`,
    );
  }

  async #newEmails({ newsletter, readers }: NewsletterBatch): Promise<Email[]> {
    const emails = readers.map(({ to, fields }) => this.composer.newsletter(newsletter, to, fields));
    return (await Promise.all(emails.map((email) => this.#unlessQueued(email, newsletter.id)))).flat();
  }

  async #expand(batch: NewsletterBatch): Promise<BatchOutcome> {
    const { newsletter, hasSet, isRepeat } = batch;
    const unknown = await this.#newEmails(batch);
    if (isRepeat && unknown.length > 0 && (await this.#hasForgottenJobs(newsletter.id))) return 'forgotten';
    const enqueues = unknown.map(async (email) => {
      const key = email.to.toLowerCase();
      const grouping = hasSet && { set: newsletter.id, tenant: domainOf(key) };
      await this.bus.enqueue(SendEmail, email, { id: email.id, dedupeId: email.id, key, ...grouping });
    });
    await Promise.all(enqueues);
    return 'queued';
  }

  /** Newsletter `a` to `b-c@d` has the same job id as `a-b` to `c@d`, so the later one gets a suffix. */
  async #unlessQueued(email: Email, set: string): Promise<Email[]> {
    const id = email.id.length > MAX_JOB_ID_LENGTH ? createHash('sha256').update(email.id).digest('hex') : email.id;
    const job = await this.bus.job(SendEmail, id).status();
    if (job === undefined) return [{ ...email, id }];
    return (job.set ?? set) === set ? [] : await this.#unlessQueued({ ...email, id: `${email.id}/${set}` }, set);
  }

  /** A full store forgets finished jobs early, but their set still counts them. */
  async #hasForgottenJobs(set: string): Promise<boolean> {
    const kept = await this.bus.jobs(SendEmail).counts({ set });
    return countNotFailed(kept) < countNotFailed(await this.bus.jobSet(SendEmail, set).counts());
  }
}

/** A failed e-mail was not delivered, so it may be queued again. */
function countNotFailed(counts: Readonly<Record<JobState, number>>): number {
  return Object.values(counts).reduce((sum, count) => sum + count, 0) - counts.failed;
}
