import { fromUtf8, utf8 } from '@trunkline/kernel';
import type { Details } from '../table/rows.js';
import type { FailedAttempt, JobError, JobInfo } from '../types.js';

/*
 * A job's notes are its progress and its errors. The value behind the handle of a progress is its JSON. That of a failed
 * attempt or an error is the JSON of an object with `error`, so the two can share one.
 */
export type Notes = Readonly<Pick<Details, 'progress' | 'error' | 'failedAttempts'>>;

/** Stores a value durably, before any later journal entry, and returns its handle. */
export type StoreValue = (value: Uint8Array) => number;

/** A handle would save next to nothing. */
const KEPT_PROGRESS_LENGTH_MAX = 32;
const UNREADABLE: JobError = {
  code: 'HANDLER_FAILED',
  text: "the stored error cannot be read; see the broker's health",
};

/** Replaces text with handles, and returns whether there was any. */
export function offloadNotes(details: Details, store: StoreValue): boolean {
  const { progress, error, failedAttempts, stack } = details;
  let hasStored = false;
  const storeText = (text: string): number => {
    hasStored = true;
    return store(utf8(text));
  };
  if (typeof progress === 'string' && progress.length > KEPT_PROGRESS_LENGTH_MAX)
    details.progress = storeText(progress);
  if (typeof stack === 'string') details.stack = storeText(stack);
  const handles = failedAttempts?.map((each) => (typeof each === 'number' ? each : storeText(JSON.stringify(each))));
  details.failedAttempts = handles;
  if (typeof error === 'object') {
    const last = failedAttempts?.at(-1);
    const isShared = typeof last === 'object' && last.error.code === error.code && last.error.text === error.text;
    details.error = isShared ? handles!.at(-1) : storeText(JSON.stringify({ error }));
  }
  return hasStored;
}

export function isInMemory(notes: Notes): notes is Notes & Partial<Pick<JobInfo, keyof Notes>> {
  // The oldest attempt is offloaded first.
  return (
    typeof notes.progress !== 'number' &&
    typeof notes.error !== 'number' &&
    typeof notes.failedAttempts?.[0] !== 'number'
  );
}

/** Each handle once. */
export function noteHandles(notes: Notes | undefined): number[] {
  if (notes === undefined || isInMemory(notes)) return [];
  const { progress, error, failedAttempts = [] } = notes;
  return [progress, error, ...failedAttempts.filter((each) => each !== error)].filter(
    (each) => typeof each === 'number',
  );
}

export function movedHandle<T>(value: T, moves: ReadonlyMap<number, number>): T | number {
  return typeof value === 'number' ? (moves.get(value) ?? value) : value;
}

export function movedNotes({ progress, error, failedAttempts }: Notes, moves: ReadonlyMap<number, number>): Notes {
  return {
    progress: movedHandle(progress, moves),
    error: movedHandle(error, moves),
    failedAttempts: failedAttempts?.map((each) => movedHandle(each, moves)),
  };
}

/** Replaces handles with their values. A value may be missing, because a damaged record must not hide its job. */
export function resolveNotes(
  { progress, error, failedAttempts = [] }: Notes,
  values: ReadonlyMap<number, Uint8Array | undefined>,
): Pick<JobInfo, keyof Notes> {
  const textAt = (handle: number): string | undefined => {
    const value = values.get(handle);
    return value && fromUtf8(value);
  };
  const attemptAt = (handle: number): FailedAttempt | null =>
    JSON.parse(textAt(handle) ?? 'null') as FailedAttempt | null;
  return {
    progress: typeof progress === 'number' ? textAt(progress) : progress,
    error: typeof error === 'number' ? (attemptAt(error)?.error ?? UNREADABLE) : error,
    failedAttempts: failedAttempts.flatMap((each) => (typeof each === 'number' ? (attemptAt(each) ?? []) : each)),
  };
}
