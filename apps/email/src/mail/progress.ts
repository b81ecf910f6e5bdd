import { Injectable, type OnModuleDestroy } from '@nestjs/common';
import { Subscribe } from '@trunkline/nest';
import { type Observable, Subject, auditTime, map, startWith } from 'rxjs';
import { EmailProgressed, Suppressions } from '../contracts.js';
import { type EmailProgress, EmailStep, type Suppression } from '../gen/trunkline/email/v1/email_pb.js';
import { EmailWorker } from './email.worker.js';

/** The maximum number of e-mail IDs in each of the pending and finished sets. */
const MAX_TRACKED_IDS = 100_000;
const MAX_LISTED = 12;
/** The minimum interval between updates to a page. */
const UPDATE_INTERVAL_MS = 250;

/** One line of the activity list. */
export interface ActivityLine {
  readonly step: string;
  readonly to: string;
  /** The number of other recent e-mails with the same step, subject and detail. This makes a newsletter one line. */
  readonly others: number;
  readonly subject: string;
  readonly detail: string;
  readonly atMs: number;
}

/** The status since this process started. It is the payload of `/live`. */
export interface LiveStatus {
  /** E-mails that are queued or awaiting a retry. */
  readonly waiting: number;
  readonly sent: number;
  readonly retried: number;
  readonly died: number;
  readonly leftOut: number;
  /** The start of the current SMTP outage as a Unix timestamp in milliseconds, or null if there is none. */
  readonly awaySinceMs: number | null;
  /** Increases whenever the suppression list changes. */
  readonly listVersion: number;
  /** Newest first. */
  readonly steps: readonly ActivityLine[];
}

/** Aggregates the progress events of all processes for the live page. */
@Injectable()
export class ProgressTracker implements OnModuleDestroy {
  readonly #counts = new Map<EmailStep, number>();
  readonly #pending = new Set<string>();
  /** Needed because an e-mail's QUEUED event can arrive after its SENT event. */
  readonly #finished = new Set<string>();
  readonly #changed = new Subject<void>();
  #steps: ActivityLine[] = [];
  #listVersion = 0;

  constructor(private readonly worker: EmailWorker) {}

  /** Emits the current status, then every change until the service stops. */
  watch(): Observable<LiveStatus> {
    return this.#changed.pipe(
      auditTime(UPDATE_INTERVAL_MS),
      startWith(undefined),
      map(() => this.status()),
    );
  }

  status(): LiveStatus {
    const count = (step: EmailStep): number => this.#counts.get(step) ?? 0;
    return {
      waiting: this.#pending.size,
      sent: count(EmailStep.SENT),
      retried: count(EmailStep.RETRIED),
      died: count(EmailStep.DIED),
      leftOut: count(EmailStep.LEFT_OUT),
      awaySinceMs: this.worker.outage.sinceMs ?? null,
      listVersion: this.#listVersion,
      steps: this.#steps,
    };
  }

  @Subscribe(EmailProgressed, { broadcast: true })
  onProgress({ id, to, subject, step, detail, atMs }: EmailProgress): void {
    this.#counts.set(step, (this.#counts.get(step) ?? 0) + 1);
    if (step === EmailStep.RETRIED || (step === EmailStep.QUEUED && !this.#finished.has(id)))
      remember(this.#pending, id);
    else if (this.#pending.delete(id) || step !== EmailStep.QUEUED) remember(this.#finished, id);
    this.#addLine({ step: EmailStep[step] ?? '', to, others: 0, subject, detail, atMs: Number(atMs) });
    this.#changed.next();
  }

  #addLine(line: ActivityLine): void {
    const isSame = ({ step, subject, detail }: ActivityLine): boolean =>
      step === line.step && subject === line.subject && detail === line.detail;
    const same = this.#steps.find(isSame);
    const others = same === undefined ? 0 : same.others + 1;
    const before = this.#steps.filter((each) => each !== same);
    this.#steps = [{ ...line, others }, ...before.slice(0, MAX_LISTED - 1)];
  }

  @Subscribe(Suppressions, { broadcast: true })
  onSuppressionChange(_changed: Suppression | null): void {
    this.#listVersion += 1;
    this.#changed.next();
  }

  onModuleDestroy(): void {
    this.#changed.complete(); // Otherwise open event streams would block shutdown.
  }
}

function remember(ids: Set<string>, id: string): void {
  ids.add(id);
  if (ids.size <= MAX_TRACKED_IDS) return;
  const [oldest] = ids;
  if (oldest !== undefined) ids.delete(oldest);
}
