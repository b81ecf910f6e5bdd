import { Injectable } from '@nestjs/common';
import { Bus, Work } from 'trunkline';
import { ExpandNewsletter, type NewsletterBatch, SendEmail } from '../contracts.js';
import { EmailComposer, type Reader } from './email-composer.js';

/** The JSON length of a batch's readers: a few hundred of them. */
const BATCH_LENGTH = 16_000;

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
      await this.bus.job(ExpandNewsletter, id).result();
    }
  }

  @Work(ExpandNewsletter, { order: 'key', concurrency: 4 })
  async expand({ newsletter, readers, hasSet }: NewsletterBatch): Promise<void> {
    const queueOnce = async (reader: Reader): Promise<void> => {
      const email = this.composer.newsletter(newsletter, reader.to, reader.fields);
      if ((await this.bus.job(SendEmail, email.id).status()) !== undefined) return;
      const key = email.to.toLowerCase();
      // Domains take turns as tenants, so a slow one cannot occupy every connection.
      const grouping = hasSet && { set: newsletter.id, tenant: key.slice(key.lastIndexOf('@') + 1) };
      await this.bus.enqueue(SendEmail, email, { id: email.id, dedupeId: email.id, key, ...grouping });
    };
    await Promise.all(readers.map(queueOnce));
  }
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
