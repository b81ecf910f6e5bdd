import { Injectable } from '@nestjs/common';
import { Bus } from 'trunkline';
import { NewsletterStarted, SendEmail } from '../contracts.js';
import { type NewsletterStatus, Newsletters } from './newsletters.js';

/** This many of the newest newsletters are listed even if they have finished. */
const MAX_NEWEST = 10;
/** The most newsletters whose status is looked up for the list. Each lookup is a request to the job store. */
const MAX_LOOKUPS = 100;

export interface RecentNewsletter extends NewsletterStatus {
  readonly id: string;
  readonly subject: string;
  readonly startedAtMs: number;
}

/**
 * Lists recent newsletters. Their subjects and order come from the topic `NewsletterStarted`, because the job store has
 * only their counts.
 */
@Injectable()
export class RecentNewsletters {
  constructor(
    private readonly bus: Bus,
    private readonly newsletters: Newsletters,
  ) {
    bus.declare([NewsletterStarted]);
  }

  /**
   * Lists the newest newsletters first. Older ones are included while they are unfinished, so that they can be
   * cancelled.
   */
  async list(): Promise<RecentNewsletter[]> {
    // This call rejects if the queue is not in the job store. An empty list would wrongly suggest that nothing was
    // sent.
    await this.bus.jobs(SendEmail).sets({ limit: 1 });
    const started = new Map<string, Omit<RecentNewsletter, keyof NewsletterStatus>>();
    for await (const { payload, message } of this.bus.history(NewsletterStarted)) {
      started.delete(payload.id);
      started.set(payload.id, { ...payload, startedAtMs: message.timestampMs });
    }
    const lookups = [...started.values()].slice(-MAX_LOOKUPS).map(async (newsletter) => {
      const status = await this.newsletters.status(newsletter.id);
      return status === undefined ? [] : [{ ...newsletter, ...status }];
    });
    const newestFirst = (await Promise.all(lookups)).flat().toReversed();
    return newestFirst.filter(({ isFinished }, index) => index < MAX_NEWEST || !isFinished);
  }
}
