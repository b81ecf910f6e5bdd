import { createHash } from 'node:crypto';
import { Injectable } from '@nestjs/common';
import { Bus, type JobState, Work } from 'trunkline';
import { type BatchOutcome, ExpandNewsletter, type NewsletterBatch, SendEmail } from '../contracts.js';
import type { SendEmail as Email } from '../gen/trunkline/email/v1/email_pb.js';
import { EmailComposer, type Reader } from './email-composer.js';

/** The JSON length of a batch's readers: a few hundred of them. */
const BATCH_LENGTH = 16_000;
const MAX_JOB_ID_LENGTH = 256;

/** The newsletter's id takes no more readers. */
export class NewsletterClosed extends Error {}

/**
 * Queues one e-mail per reader and newsletter. A job's id is free again once it has finished, so the job is looked up
 * first. Batches are jobs whose key is the newsletter, so no other process can queue a reader after that lookup.
 */
@Injectable()
export class NewsletterBatches {
  constructor(
    private readonly bus: Bus,
    private readonly composer: EmailComposer,
  ) {}

  /** Resolves when all e-mails are queued. It holds one batch in memory at a time. */
  async queue(common: Omit<NewsletterBatch, 'readers'>, all: AsyncIterable<Reader> | Iterable<Reader>): Promise<void> {
    for await (const readers of inBatches(all)) {
      const { id } = await this.bus.enqueue(ExpandNewsletter, { ...common, readers }, { key: common.newsletter.id });
      if ((await this.bus.job(ExpandNewsletter, id).result()) === 'queued') continue;
      throw new NewsletterClosed(
        `the job store has forgotten who received newsletter ${common.newsletter.id}; send to the remaining readers with another id`,
      );
    }
  }

  @Work(ExpandNewsletter, { order: 'key', concurrency: 4 })
  async expand({ newsletter, readers, hasSet, isRepeat }: NewsletterBatch): Promise<BatchOutcome> {
    const emails = readers.map(({ to, fields }) => this.composer.newsletter(newsletter, to, fields));
    const unknown = (await Promise.all(emails.map((email) => this.#unlessQueued(email, newsletter.id)))).flat();
    if (isRepeat && unknown.length > 0 && (await this.#hasForgottenJobs(newsletter.id))) return 'forgotten';
    const enqueues = unknown.map(async (email) => {
      const key = email.to.toLowerCase();
      // Domains take turns as tenants, so a slow one cannot occupy every connection.
      const grouping = hasSet && { set: newsletter.id, tenant: key.slice(key.lastIndexOf('@') + 1) };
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

/** Within a batch, only the first reader with an address is kept. */
async function* inBatches(
  readers: AsyncIterable<Reader> | Iterable<Reader>,
): AsyncGenerator<Reader[], void, undefined> {
  const batch = new Map<string, Reader>();
  let length = 0;
  for await (const reader of readers) {
    const address = reader.to.toLowerCase();
    if (!batch.has(address)) batch.set(address, reader);
    length += JSON.stringify(reader).length;
    if (length < BATCH_LENGTH) continue;
    yield [...batch.values()];
    batch.clear();
    length = 0;
  }
  if (batch.size > 0) yield [...batch.values()];
}
