import { Injectable, type OnModuleDestroy } from '@nestjs/common';
import { type Observable, Subject, exhaustMap, shareReplay, takeUntil, timer } from 'rxjs';
import { Bus, type JobState, type JobStatus, Subscribe } from 'trunkline';
import { SendEmail, Suppressions } from '../contracts.js';
import type { Suppression } from '../gen/trunkline/email/v1/email_pb.js';
import type { EmailLabel } from './email.worker.js';

const UPDATE_INTERVAL_MS = 500;
/** The activity list covers this many jobs of each state. The page states the number. */
const MAX_JOBS = 100;
const MAX_LINES = 12;
const STEPS: readonly (readonly [JobState, string])[] = [
  ['retrying', 'RETRIED'],
  ['completed', 'SENT'],
  ['failed', 'DIED'],
  ['cancelled', 'LEFT_OUT'],
];

/** One line of the activity list. `to` is empty for e-mails that were cancelled before their first attempt. */
export interface ActivityLine extends EmailLabel {
  readonly step: string;
  /** The number of other recent e-mails with the same step, subject and detail. This makes a newsletter one line. */
  readonly others: number;
  readonly detail: string;
  readonly atMs: number;
}

/** The payload of `/live`. It counts the e-mails that the job store keeps. */
export interface LiveStatus {
  /** E-mails that are queued, in flight or awaiting a retry. */
  readonly waiting: number;
  readonly sent: number;
  /** The retries of this process. */
  readonly retried: number;
  readonly died: number;
  readonly leftOut: number;
  /** When the open circuit breaker was first seen, as a Unix timestamp in milliseconds, or null if it is closed. */
  readonly awaySinceMs: number | null;
  /** Increases whenever the suppression list changes. */
  readonly listVersion: number;
  /** Newest first. */
  readonly steps: readonly ActivityLine[];
}

/** Reads the state of the queue for the live page. */
@Injectable()
export class LiveStatusReader implements OnModuleDestroy {
  readonly #closed = new Subject<void>();
  #awaySinceMs: number | null = null;
  #listVersion = 0;

  /** All open pages share one poll, which stops with the last of them. */
  readonly updates: Observable<LiveStatus> = timer(0, UPDATE_INTERVAL_MS).pipe(
    exhaustMap(() => this.read()),
    takeUntil(this.#closed),
    shareReplay({ bufferSize: 1, refCount: true }),
  );

  constructor(private readonly bus: Bus) {}

  async read(): Promise<LiveStatus> {
    const jobs = this.bus.jobs(SendEmail);
    const linesOf = async ([state, step]: (typeof STEPS)[number]): Promise<ActivityLine[]> =>
      (await jobs.list({ state, order: 'newest', limit: MAX_JOBS })).jobs.flatMap((job) => toLine(job, step) ?? []);
    const [counts, ...lines] = await Promise.all([jobs.counts(), ...STEPS.map(linesOf)]);
    const worker = this.bus.health().lanes.find(({ breaker }) => breaker !== undefined);
    this.#awaySinceMs = (worker?.breaker ?? 'closed') === 'closed' ? null : (this.#awaySinceMs ?? Date.now());
    return {
      waiting: counts.waiting + counts.running + counts.retrying,
      sent: counts.completed,
      retried: worker?.retried ?? 0,
      died: counts.failed,
      leftOut: counts.cancelled,
      awaySinceMs: this.#awaySinceMs,
      listVersion: this.#listVersion,
      steps: mergeSimilar(lines.flat()).slice(0, MAX_LINES),
    };
  }

  @Subscribe(Suppressions, { broadcast: true })
  onSuppressionChange(_changed: Suppression | null): void {
    this.#listVersion += 1;
  }

  onModuleDestroy(): void {
    this.#closed.next(); // Otherwise open event streams would block shutdown.
  }
}

function toLine({ state, set, progress, error, times }: JobStatus, step: string): ActivityLine | undefined {
  const atMs = times.finishedAtMs ?? times.startedAtMs ?? times.enqueuedAtMs;
  if (progress !== undefined) return { ...(progress as EmailLabel), step, others: 0, detail: error?.text ?? '', atMs };
  // Only the handler labels a job. It has run neither for a duplicate, nor for an e-mail that was cancelled as it waited.
  if (state !== 'cancelled') return undefined;
  const subject = set === undefined ? 'Waiting e-mails' : `Newsletter ${set}`;
  return { to: '', subject, step: 'CANCELLED', others: 0, detail: '', atMs };
}

function mergeSimilar(lines: readonly ActivityLine[]): ActivityLine[] {
  const merged = new Map<string, ActivityLine>();
  for (const line of lines.toSorted((a, b) => b.atMs - a.atMs)) {
    const key = JSON.stringify([line.step, line.subject, line.detail]);
    const newest = merged.get(key);
    merged.set(key, newest === undefined ? line : { ...newest, others: newest.others + 1 });
  }
  return [...merged.values()];
}
