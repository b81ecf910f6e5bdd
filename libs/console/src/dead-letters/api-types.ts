import type { MessageSummary, MessageView } from '../payloads/api-types.js';

export interface DeadLetterCount {
  readonly group: string;
  /** Dead letters that were neither redriven nor discarded. Absent, like `total`, if a partition is unavailable. */
  readonly open?: number;
  /** All stored dead letters. */
  readonly total?: number;
  /** The counts come from offsets, because there are too many dead letters to read. */
  readonly isEstimate: boolean;
  /** When the newest open one was dead-lettered, in milliseconds since the epoch. */
  readonly newestAtMs?: number | undefined;
}

export type DeadLetterStatus = 'open' | 'redriven' | 'discarded';

/** The dead letters whose errors differ only in ids, and in numbers other than status and error codes. */
export interface ErrorGroup {
  readonly id: string;
  readonly code: string;
  readonly name: string;
  /** The message of the newest one. */
  readonly text: string;
  /** Describes the messages of all. Where they differ, it has their values as `{7|12}`, or `{…}` for more than three. */
  readonly pattern: string;
  readonly count: number;
  readonly firstAtMs: number;
  readonly lastAtMs: number;
}

export interface DeadLetterRow {
  readonly message: MessageSummary;
  readonly status: DeadLetterStatus;
  readonly tenant?: string | undefined;
  readonly error: string;
  readonly attempts: number;
  readonly redrives: number;
}

/**
 * The dead letters that a scan has seen. A redrive or discard takes it, and affects no others: the log is immutable, and
 * the time excludes later dead letters that reuse these offsets.
 */
export interface DeadLetterSelection {
  readonly group: string;
  readonly fromOffset: number;
  readonly untilOffset: number;
  readonly newestAtMs: number;
  /** The id of an error group. */
  readonly error?: string | undefined;
  /** Text in the error, key, id, kind, tenant, set or payload. */
  readonly q?: string | undefined;
  /** The whole name. */
  readonly tenant?: string | undefined;
}

/** The state of a scan. Each event replaces the previous one. */
export interface DeadLetterScan {
  readonly isDone: boolean;
  /** From 0 to 1. */
  readonly progress: number;
  readonly selection: DeadLetterSelection;
  /** Where to start a scan of the older or newer dead letters that exceeded this one's budget. */
  readonly olderOffset?: number | undefined;
  readonly newerOffset?: number | undefined;
  /** The largest groups that match `q` and `tenant`, and the one that `error` selects. */
  readonly errors: readonly ErrorGroup[];
  /** How many dead letters are in none of `errors`. */
  readonly ungrouped: number;
  /** The newest matches, newest first. */
  readonly letters: readonly DeadLetterRow[];
  readonly matched: number;
  /** The open matches. They are the sum of `redrivable`, `overLimit` and `truncated`. */
  readonly open: number;
  readonly redrivable: number;
  /** Redriven `maxRedrives` times already. A redrive skips them unless it is forced. */
  readonly overLimit: number;
  readonly maxRedrives: number;
  /** Too large to be stored in full, so they cannot be redriven. */
  readonly truncated: number;
  /** The first few channels that a redrive would write to. */
  readonly destinations: readonly string[];
}

export interface DeadLetterDetails {
  readonly message: MessageView;
  readonly status: DeadLetterStatus;
  readonly error: { readonly code: string; readonly name: string; readonly text: string; readonly stack?: string };
  readonly origin: { readonly channel: string; readonly partition: number; readonly offset: number };
  readonly attempts: number;
  readonly redrives: number;
  readonly firstFailedMs: number;
  readonly truncatedFromBytes?: number | undefined;
  /** Set for a job of a tracked queue. */
  readonly job?: { readonly queue: string; readonly id: string } | undefined;
}

/** Every outcome except `redriven` and `resolved` leaves the dead letter open. */
export type RedriveOutcome = 'redriven' | 'resolved' | 'quarantined' | 'expired' | 'superseded' | 'blocked' | 'invalid';

export interface LetterResult {
  readonly offset: number;
  /** The id of its job or message. */
  readonly id?: string | undefined;
  readonly outcome: RedriveOutcome;
  readonly reason?: string | undefined;
}

export interface RedriveResult {
  readonly redriven: number;
  /** The dead letters that stay open. */
  readonly skipped: number;
  readonly outcomes: Readonly<Partial<Record<RedriveOutcome, number>>>;
  /** The first 200 of each outcome. */
  readonly letters: readonly LetterResult[];
}

export interface DiscardResult {
  readonly discarded: number;
}
