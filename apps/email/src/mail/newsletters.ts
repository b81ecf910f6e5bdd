import { setTimeout as sleep } from 'node:timers/promises';
import { create } from '@bufbuild/protobuf';
import { Injectable } from '@nestjs/common';
import { Bus, type JobSet, Work } from 'trunkline';
import { NewsletterStarted, ReportNewsletter, SendEmail } from '../contracts.js';
import { type NewsletterFinished, NewsletterFinishedSchema } from '../gen/trunkline/email/v1/email_pb.js';
import { SuppressionList } from '../recipients/suppressions.js';
import { EmailComposer, type Newsletter, type NewsletterCounts, type Reader } from './email-composer.js';
import { EmailQueue } from './email-queue.js';

/** The limits of a batch. Its e-mails are enqueued concurrently, so they must fit in the engine's send buffer. */
const MAX_BATCH_READERS = 500;
const MAX_BATCH_CHARACTERS = 500_000;
/** How long a cancellation waits for the e-mails in flight, and how often it checks them. */
const CANCEL_WAIT_MS = 15_000;
const CANCEL_POLL_MS = 50;

/** The id takes no more readers, because its newsletter was cancelled or has another subject. */
export class NewsletterClosed extends Error {}

/** The readers whose e-mails are queued together. */
interface NewsletterBatch {
  readonly newsletter: Newsletter;
  readonly readers: readonly Reader[];
  /** False on the log-based store, which has neither sets nor tenants. */
  readonly hasSet: boolean;
}

export interface QueuedNewsletter {
  /** The readers who get a new e-mail. Each other reader counts as repeated or as suppressed. */
  readonly queued: number;
  readonly repeated: number;
  readonly suppressed: number;
  /** Whether an earlier request queued its whole list with the id. Without the job store: whether no e-mail is new. */
  readonly isReused: boolean;
}

export interface NewsletterStatus extends NewsletterCounts {
  readonly isFinished: boolean;
  readonly waiting: number;
  /** Present until a request has queued its whole list. That request may be running, or may have been interrupted. */
  readonly isIncomplete?: boolean;
}

/** Sends each newsletter as a set of jobs, which the job store counts. */
@Injectable()
export class Newsletters {
  constructor(
    private readonly bus: Bus,
    private readonly composer: EmailComposer,
    private readonly emails: EmailQueue,
    private readonly suppressions: SuppressionList,
  ) {}

  /**
   * Queues an e-mail for each reader who has none with the newsletter's id.
   *
   * @throws {NewsletterClosed} as {@link requireOpen} does, and if the newsletter is cancelled during the call.
   * @throws {TrunklineError} `UNSUPPORTED`, before anything is queued, if `reportTo` asks for a report and the queue is
   *   log-based.
   */
  async send(
    newsletter: Newsletter,
    readers: AsyncIterable<Reader> | Iterable<Reader>,
    reportTo: string,
  ): Promise<QueuedNewsletter> {
    const { id, subject } = newsletter;
    const hasSet = reportTo !== '' || (await this.bus.supports(SendEmail, 'jobStore'));
    const earlier = hasSet ? await this.#requireOpenSet(newsletter) : undefined;
    const announce = (): Promise<unknown> => this.bus.publish(NewsletterStarted, { id, subject }, { key: id });
    let isCancelled = false;
    let [total, jobs, queued] = [0, 0, 0];
    // A suppressed reader gets a job too. The worker cancels it, so that the newsletter's status counts that reader.
    const suppressed = new Set<string>();
    for await (const batch of inBatches(readers, newsletter.text.length)) {
      // A new newsletter is announced first, so that no e-mail is ever queued for one that is not listed. Another request
      // may have taken the id while the start of a long list was read, so the id is checked again.
      if (hasSet && earlier === undefined && total === 0) await this.#requireOpenSet(newsletter).then(announce);
      for (const { to } of batch) if (await this.suppressions.find(to, false)) suppressed.add(to.toLowerCase());
      const added = await this.queueBatch({ newsletter, readers: batch, hasSet });
      if (earlier !== undefined && jobs === 0 && added.length > 0) await announce();
      total += batch.length;
      jobs += added.length;
      queued += added.filter(({ to }) => !suppressed.has(to.toLowerCase())).length;
      // A cancelled set adds no job, so the rest of the list would count as repeated.
      isCancelled = hasSet && (await this.isCancelled(id));
      if (isCancelled) break;
    }
    const payload = create(NewsletterFinishedSchema, { id, subject, reportTo });
    if (hasSet) await this.bus.jobSet(SendEmail, id).seal({ queue: ReportNewsletter, payload });
    if (isCancelled) {
      throw new NewsletterClosed(
        `newsletter ${id} was cancelled while its list was being queued; the rest is not sent`,
      );
    }
    const isReused = earlier === undefined ? jobs === 0 : earlier.isIncomplete !== true;
    return { queued, repeated: total - queued - suppressed.size, suppressed: suppressed.size, isReused };
  }

  /**
   * Resolves with the status of the newsletter that already has this id, if there is one and the queue has sets.
   *
   * @throws {NewsletterClosed} if that newsletter was cancelled or has another subject.
   */
  async requireOpen(newsletter: Pick<Newsletter, 'id' | 'subject'>): Promise<NewsletterStatus | undefined> {
    return (await this.bus.supports(SendEmail, 'jobStore')) ? await this.#requireOpenSet(newsletter) : undefined;
  }

  async #requireOpenSet({ id, subject }: Pick<Newsletter, 'id' | 'subject'>): Promise<NewsletterStatus | undefined> {
    const earlier = await this.status(id);
    // The stop signal of a newsletter that had already finished expires later than its counts.
    if (earlier?.isCancelled === true || (await this.isCancelled(id))) {
      throw new NewsletterClosed(`newsletter ${id} was cancelled; use another id`);
    }
    if (earlier === undefined) return undefined;
    const announcements = await Array.fromAsync(this.bus.history(NewsletterStarted, { key: id }));
    const earlierSubject = announcements.at(-1)?.payload.subject ?? subject;
    if (earlierSubject === subject) return earlier;
    throw new NewsletterClosed(
      `newsletter ${id} has the subject "${earlierSubject}"; keep that subject to continue it, or give a new newsletter another id`,
    );
  }

  /**
   * Cancelling the set would also count its running jobs as cancelled, although their e-mails arrive. So the workers are
   * first stopped from starting more, and the set is cancelled once the running jobs have ended. If they take too long,
   * the set stays as it is, and the workers cancel its other jobs one by one.
   */
  async cancel(id: string): Promise<void> {
    await this.#stopSignal(id).cancel();
    const deadlineMs = performance.now() + CANCEL_WAIT_MS;
    let cursor: string | undefined;
    do {
      const running = await this.bus.jobs(SendEmail).list({ set: id, state: 'running', limit: 1_000, cursor });
      for (const job of running.jobs) {
        while ((await this.bus.job(SendEmail, job.id).status())?.state === 'running') {
          if (performance.now() > deadlineMs) return;
          await sleep(CANCEL_POLL_MS);
        }
      }
      cursor = running.cursor;
    } while (cursor !== undefined);
    await this.bus.jobSet(SendEmail, id).cancel();
  }

  async isCancelled(id: string): Promise<boolean> {
    return (await this.#stopSignal(id).status()) !== undefined;
  }

  /** An empty set that exists once the newsletter is cancelled. Every worker sees it immediately. */
  #stopSignal(id: string): JobSet {
    return this.bus.jobSet(SendEmail, `${id}/cancelled`);
  }

  async status(id: string): Promise<NewsletterStatus | undefined> {
    const set = await this.bus.jobSet(SendEmail, id).status();
    if (set === undefined) return undefined;
    const { delayed, waiting, running, retrying, completed, failed, cancelled } = set.counts;
    const unfinished = delayed + waiting + running + retrying;
    const isCancelled = set.isCancelled || (await this.isCancelled(id));
    const isIncomplete = set.state === 'open' && !isCancelled;
    const isFinished = !isIncomplete && unfinished === 0;
    const status = { isFinished, waiting: unfinished, sent: completed, failed, suppressed: cancelled };
    return { ...status, ...(isCancelled && { isCancelled }), ...(isIncomplete && { isIncomplete }) };
  }

  @Work(ReportNewsletter)
  async report(newsletter: NewsletterFinished): Promise<void> {
    const status = newsletter.reportTo === '' ? undefined : await this.status(newsletter.id);
    if (status !== undefined) await this.emails.add(this.composer.newsletterReport(newsletter, status));
  }

  /** Resolves with the readers whose e-mails are new. Only the first reader with an address gets one. */
  async queueBatch({ newsletter, readers, hasSet }: NewsletterBatch): Promise<Reader[]> {
    const seen = new Set<string>();
    const distinct = readers.filter(({ to }) => !seen.has(to.toLowerCase()) && seen.add(to.toLowerCase()));
    const emails = distinct.map(({ to, fields }) => this.composer.newsletter(newsletter, to, fields));
    const set = hasSet ? newsletter.id : undefined;
    const areNew = await Promise.all(emails.map((email) => this.emails.addToNewsletter(email, set)));
    return distinct.filter((_, index) => areNew[index]);
  }
}

/** Groups readers, each of whose e-mails will contain their fields and a text of `textLength` characters. */
export async function* inBatches(
  readers: AsyncIterable<Reader> | Iterable<Reader>,
  textLength: number,
): AsyncGenerator<Reader[], void, undefined> {
  const batch: Reader[] = [];
  let length = 0;
  for await (const reader of readers) {
    length += JSON.stringify(reader).length + textLength;
    if (batch.push(reader) < MAX_BATCH_READERS && length < MAX_BATCH_CHARACTERS) continue;
    yield batch.splice(0);
    length = 0;
  }
  if (batch.length > 0) yield batch;
}
