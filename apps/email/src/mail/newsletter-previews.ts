import { Injectable } from '@nestjs/common';
import { Bus } from 'trunkline';
import { SendEmail } from '../contracts.js';
import { SuppressionList } from '../recipients/suppressions.js';
import { EmailComposer, type Newsletter, type Reader, newsletterEmailId } from './email-composer.js';
import { jobIdOf } from './email-queue.js';
import { inBatches } from './newsletters.js';

/** What would happen to the readers of a list. Each reader is counted once. */
export interface NewsletterPreview {
  toSend: number;
  repeated: number;
  suppressed: number;
  alreadyQueued: number;
  /** The first e-mail that would be sent. */
  email?: { to: string; subject: string; text: string };
}

@Injectable()
export class NewsletterPreviews {
  constructor(
    private readonly bus: Bus,
    private readonly composer: EmailComposer,
    private readonly suppressions: SuppressionList,
  ) {}

  /** Queues nothing. `isReused` says whether an earlier request has queued e-mails with the newsletter's id. */
  async create(newsletter: Newsletter, readers: AsyncIterable<Reader>, isReused: boolean): Promise<NewsletterPreview> {
    const preview: NewsletterPreview = { toSend: 0, repeated: 0, suppressed: 0, alreadyQueued: 0 };
    const seen = new Set<string>();
    const outcomeOf = async ({ to }: Reader): Promise<Exclude<keyof NewsletterPreview, 'email'>> => {
      if (seen.has(to.toLowerCase())) return 'repeated';
      seen.add(to.toLowerCase());
      if ((await this.suppressions.find(to, false)) !== undefined) return 'suppressed';
      return isReused && (await this.#isQueued(newsletter, to)) ? 'alreadyQueued' : 'toSend';
    };
    for await (const batch of inBatches(readers, 0)) {
      const outcomes = await Promise.all(batch.map(outcomeOf));
      for (const outcome of outcomes) preview[outcome] += 1;
      const first = batch[outcomes.indexOf('toSend')];
      if (first === undefined || preview.email !== undefined) continue;
      const { to, subject, text } = this.composer.newsletter(newsletter, first.to, first.fields);
      preview.email = { to, subject, text };
    }
    return preview;
  }

  async #isQueued({ id }: Newsletter, to: string): Promise<boolean> {
    return (await this.bus.job(SendEmail, jobIdOf({ id: newsletterEmailId(id, to), to })).status()) !== undefined;
  }
}
