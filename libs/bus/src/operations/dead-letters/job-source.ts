import type { JobScope, JobState, LetterPosition } from '@trunkline/job-store';
import type { MessageHeaders, OutgoingMessage } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { IndexedLetter } from './letter-index.js';

/** The job that had an id at the time of a lookup. */
export interface KnownJob {
  readonly state: JobState;
  /** When the latest attempt of the job started. Only a job store reports that. */
  readonly startedAtMs?: number;
  readonly finishedAtMs: number;
  /** Set if the store knows where the dead letter of a failed job is, and its worker knew of no other. */
  readonly onlyLetter?: LetterPosition | undefined;
  /** Where its message was written, as `channel/partition/offset`. The log-based store knows that only after a start. */
  readonly position: string;
  /** Reads the headers of its message and of its result, as far as the store keeps them. */
  keptHeaders(): Promise<{ readonly [Part in 'message' | 'result']?: MessageHeaders | undefined }>;
  /** Whether the dead letter names this job's current message. */
  isAt(letter: IndexedLetter): boolean;
  /** Reads the id of its message, if that is still stored. */
  messageId(): Promise<string | undefined>;
  /** The reason why a redrive must not run this job, if there is one. */
  redriveBlocker?(): Promise<string | undefined>;
  /** Applies only if the job is still failed. `letter` is the message to use if the store has lost its own. */
  retry(letter?: OutgoingMessage): Promise<boolean>;
  remove(): Promise<boolean>;
}

/** Jobs by id. One is undefined if its store's list says less than a lookup. */
export type ListedJobs = ReadonlyMap<string, KnownJob | undefined>;

/** The jobs of one queue on either store, without the queue's contract. */
export interface JobSource {
  find(id: string): Promise<KnownJob | undefined>;
  /** The time by which the store judges a job's age. Default: that of this process. */
  time?(): Promise<number>;
  /** Oldest first. */
  list(filter: JobScope, states: readonly JobState[]): Promise<ListedJobs>;
  /** Adds a job, and resolves with the reason if it was not admitted. */
  add(id: string, message: OutgoingMessage): Promise<string | undefined>;
}

/** Selects the dead letters of this very job from those with its id. A queue's move gives a job another position. */
export async function lettersOf(job: KnownJob, letters: readonly IndexedLetter[]): Promise<IndexedLetter[]> {
  const found = letters.findLast((letter) => job.isAt(letter));
  if (found !== undefined) return letters.filter(({ identity }) => identity === found.identity);
  const messageId = letters.length === 0 ? undefined : await job.messageId().catch(ignorePermanent);
  return messageId === undefined ? [] : letters.filter((letter) => letter.messageId === messageId);
}

export function idTaken(id: string): string {
  return `an unfinished job has the id "${id}"`;
}

/** Whether a right, a channel or a feature is missing, as opposed to an outage. */
export function isPermanent(reason: unknown): reason is TrunklineError {
  return reason instanceof TrunklineError && ['ENGINE_REFUSED', 'UNSUPPORTED', 'MISUSE'].includes(reason.code);
}

export function ignorePermanent(reason: unknown): undefined {
  if (!isPermanent(reason)) throw reason;
}
