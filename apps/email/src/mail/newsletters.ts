import { create } from '@bufbuild/protobuf';
import { Injectable } from '@nestjs/common';
import { Bus, TrunklineError, Work } from 'trunkline';
import { ReportNewsletter, SendEmail } from '../contracts.js';
import { type NewsletterFinished, NewsletterFinishedSchema } from '../gen/trunkline/email/v1/email_pb.js';
import { EmailComposer, type Newsletter, type NewsletterCounts, type Reader } from './email-composer.js';
import { NewsletterBatches, NewsletterClosed } from './newsletter-batches.js';
import { Notifications } from './notifications.js';

export interface NewsletterStatus extends NewsletterCounts {
  readonly isFinished: boolean;
  readonly waiting: number;
}

/** Sends each newsletter as a set of jobs, which the job store counts. */
@Injectable()
export class Newsletters {
  constructor(
    private readonly bus: Bus,
    private readonly composer: EmailComposer,
    private readonly notifications: Notifications,
    private readonly batches: NewsletterBatches,
  ) {}

  /** @throws {TrunklineError} `UNSUPPORTED`, before anything is queued, for a report on the log-based store. */
  async send(
    newsletter: Newsletter,
    readers: AsyncIterable<Reader> | Iterable<Reader>,
    reportTo: string,
  ): Promise<void> {
    const { id, subject } = newsletter;
    const hasSet = await this.#canUseSet(id, reportTo);
    const earlier = hasSet ? await this.status(id) : undefined;
    if (earlier?.isCancelled === true) {
      throw new NewsletterClosed(`newsletter ${id} was cancelled; use another id`);
    }
    await this.batches.queue({ newsletter, hasSet, isRepeat: earlier !== undefined }, readers);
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
    if (status !== undefined) await this.notifications.enqueue(this.composer.newsletterReport(newsletter, status));
  }

  /** The log-based store has no sets. A newsletter is still sent there, unless it needs a report. */
  async #canUseSet(id: string, reportTo: string): Promise<boolean> {
    try {
      await this.status(id);
      return true;
    } catch (reason) {
      if (reportTo === '' && reason instanceof TrunklineError && reason.code === 'UNSUPPORTED') return false;
      throw reason;
    }
  }
}
