import { create } from '@bufbuild/protobuf';
import { Injectable } from '@nestjs/common';
import { Bus, Work } from 'trunkline';
import { ReportNewsletter, SendEmail } from '../contracts.js';
import { type NewsletterFinished, NewsletterFinishedSchema } from '../gen/trunkline/email/v1/email_pb.js';
import { EmailComposer, type Newsletter, type NewsletterCounts, type Reader } from './email-composer.js';
import { EmailQueue } from './email-queue.js';

/** The JSON length of a batch's readers: a few hundred of them. */
const BATCH_LENGTH = 16_000;

/** The newsletter's id takes no more readers. */
export class NewsletterClosed extends Error {}

/** The readers whose e-mails are queued together. */
export interface NewsletterBatch {
  readonly newsletter: Newsletter;
  readonly readers: readonly Reader[];
  /** False on the log-based store, which has neither sets nor tenants. */
  readonly hasSet: boolean;
  /** Whether an earlier request has added e-mails to the set. */
  readonly isRepeat: boolean;
}

export interface NewsletterStatus extends NewsletterCounts {
  readonly isFinished: boolean;
  readonly waiting: number;
}

/** Sends each newsletter as a set of jobs, which the job store counts. */
@Injectable()
export class Newsletters {
  constructor(
    protected readonly bus: Bus,
    protected readonly composer: EmailComposer,
    private readonly emails: EmailQueue,
  ) {}

  /** @throws {TrunklineError} `UNSUPPORTED`, before anything is queued, for a report on the log-based store. */
  async send(
    newsletter: Newsletter,
    readers: AsyncIterable<Reader> | Iterable<Reader>,
    reportTo: string,
  ): Promise<void> {
    const { id, subject } = newsletter;
    const hasSet = reportTo !== '' || (await this.bus.supports(SendEmail, 'jobStore'));
    const earlier = hasSet ? await this.status(id) : undefined;
    if (earlier?.isCancelled === true) {
      throw new NewsletterClosed(`newsletter ${id} was cancelled; use another id`);
    }
    for await (const batch of inBatches(readers)) {
      await this.queueBatch({ newsletter, readers: batch, hasSet, isRepeat: earlier !== undefined });
    }
    if (!hasSet) return;
    const payload = create(NewsletterFinishedSchema, { id, subject, reportTo });
    await this.bus.jobSet(SendEmail, id).seal({ queue: ReportNewsletter, payload });
  }

  async cancel(id: string): Promise<void> {
    await this.bus.jobSet(SendEmail, id).cancel();
  }

  async status(id: string): Promise<NewsletterStatus | undefined> {
    const set = await this.bus.jobSet(SendEmail, id).status();
    if (set === undefined) return undefined;
    const { delayed, waiting, running, retrying, completed, failed, cancelled } = set.counts;
    const unfinished = delayed + waiting + running + retrying;
    const isFinished = (set.state !== 'open' || set.isCancelled) && unfinished === 0;
    const status = { isFinished, waiting: unfinished, sent: completed, failed, suppressed: cancelled };
    return set.isCancelled ? { ...status, isCancelled: true } : status;
  }

  @Work(ReportNewsletter)
  async report(newsletter: NewsletterFinished): Promise<void> {
    const status = newsletter.reportTo === '' ? undefined : await this.status(newsletter.id);
    if (status !== undefined) await this.emails.add(this.composer.newsletterReport(newsletter, status));
  }

  protected async queueBatch({ newsletter, readers, hasSet }: NewsletterBatch): Promise<void> {
    const emails = readers.map(({ to, fields }) => this.composer.newsletter(newsletter, to, fields));
    await Promise.all(emails.map((email) => this.emails.addToNewsletter(email, hasSet ? newsletter.id : undefined)));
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
