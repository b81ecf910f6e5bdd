import type { JobError, JobProgress } from '../../tracked/job-types.js';

/*
 * The stored operations of a queue's state log, as JSON arrays.
 *
 * An id can be enqueued many times. An `enqueueId` identifies one of those jobs, and its queue message carries both.
 * An `owner` identifies one attempt, and a `position` one copy of the message.
 */

/**
 * When a reserved job takes over its id: `skip` unless an unfinished job has it, `replace` always, and the others only
 * if the job that they name is still delayed or failed.
 */
export type Condition = 'skip' | 'replace' | readonly ['delayed' | 'failed', enqueueId: string];

/** Short results are stored in the operation, one character per byte. `attachment` names a separate record. */
export type StoredResult = string | { readonly attachment: string } | null;

/** What a worker reports with an error. A stored operation may lack it. */
export interface FailureNotes {
  readonly maxAttempts?: number;
  readonly retryAtMs?: number;
  /** The stack trace is an attachment, so that no process keeps it in memory. */
  readonly hasStack?: boolean;
}

export type Operation =
  /** Precedes the queue message, so that a worker can distinguish a new job from a discarded one. */
  | readonly ['reserve', id: string, enqueueId: string, condition: Condition, dueAtMs: number, maxAttempts?: number]
  /** Follows the queue message, and decides whether the job exists. A worker's operations imply it. */
  | readonly ['add', id: string, enqueueId: string]
  | readonly ['release', id: string, enqueueId: string]
  /** Adds a job whose sender made no reservation. */
  | readonly ['adopt', id: string, enqueueId: string, enqueuedAtMs: number]
  /** Undoes the outcome of a transactional attempt that was not committed. A stored outcome may precede its commit. */
  | readonly ['reopen', id: string, enqueueId: string, position: string]
  | readonly ['start', id: string, enqueueId: string, owner: string, position: string]
  | readonly ['progress', id: string, enqueueId: string, owner: string, progress: JobProgress]
  | readonly ['retry', id: string, enqueueId: string, owner: string, error: JobError, notes?: FailureNotes]
  | readonly ['complete', id: string, enqueueId: string, owner: string, position: string, result: StoredResult]
  /** `owner` is empty if the handler did not run. In `complete` too, it is empty for a committed transaction. */
  | readonly [
      'fail',
      id: string,
      enqueueId: string,
      owner: string,
      position: string,
      error: JobError,
      notes?: FailureNotes,
    ]
  | readonly ['cancel', id: string]
  /** Forgets a finished job. */
  | readonly ['remove', id: string, enqueueId: string]
  | readonly ['purge']
  | readonly ['keep', ms: number, count: number];

/** An operation that finishes a job with the result of an attempt. */
export type Outcome = Extract<Operation, { 0: 'complete' | 'fail' }>;

/** The value of one record: the writer's time, and its operations. */
export type OperationBatch = readonly [atMs: number, operations: readonly Operation[]];

/** The first character of a record's key states what it holds. */
export const KEY_PREFIX = { operations: 'o', attachment: 'a', snapshot: 's' } as const;

/** The name of the attachment that holds a job's queue message. */
export const MESSAGE_ATTACHMENT = 'message';

/** The name of the attachment that holds the stack trace of a job's latest error. */
export const STACK_ATTACHMENT = 'stack';

/** The name of the attachment that holds the {@link Outcome} of a transactional attempt until it is committed. */
export const OUTCOME_ATTACHMENT = 'outcome';

/** Neither a name nor an enqueue id contains a space. */
export function attachmentKey(name: string, enqueueId: string, id: string): string {
  return `${KEY_PREFIX.attachment}${name} ${enqueueId} ${id}`;
}

export function attachmentOwner(key: string): { readonly id: string; readonly enqueueId: string } {
  const enqueueIdAt = key.indexOf(' ') + 1;
  const idAt = key.indexOf(' ', enqueueIdAt) + 1;
  return { id: key.slice(idAt), enqueueId: key.slice(enqueueIdAt, idAt - 1) };
}
