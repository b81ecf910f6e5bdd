import type { MessageHeaders } from '../core/engine.js';

/** A message that could not be handled, as it came, and why. What it says of itself is untrusted. */
export interface DeadLetter {
  /** Its place among the dead letters. */
  readonly offset: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: MessageHeaders;
  /** Set if the message was too large to store in full: the size of its original value. It cannot be redriven. */
  readonly truncatedFromBytes?: number;
  readonly origin: { readonly channel: string; readonly partition: number; readonly offset: number };
  readonly error: {
    readonly code: string;
    readonly name: string;
    readonly text: string;
    /** The stack trace with its causes, up to 4,000 characters. Absent if the dead letter was stored without one. */
    readonly stack?: string;
  };
  /** How often its handler ran; 0 when it could not be decoded. */
  readonly attempts: number;
  readonly firstFailedMs: number;
  readonly lastFailedMs: number;
  readonly diedAtMs: number;
  /** How often it had been sent back before it died again. */
  readonly redrives: number;
  /** Whether it was sent back since. */
  readonly isRedriven: boolean;
}

export interface RedriveOptions {
  /** Which letters. Missing: all. */
  readonly where?: (letter: DeadLetter) => boolean;
  /** Letters at most. */
  readonly limit?: number;
  /** Counts, and sends nothing. */
  readonly dryRun?: boolean;
  /** Letters a second at most. Missing: as fast as the engine takes them. */
  readonly perSecond?: number;
  /** A letter that was sent back so often is left where it is. Default 3. */
  readonly maxRedrives?: number;
  /** @deprecated Use `maxRedrives`. */
  readonly redrivesMax?: number;
  /** Stops after what is on its way. */
  readonly signal?: AbortSignal;
}

/** What a redrive did. */
export interface RedriveReport {
  /** Letters that were meant: `redriven`, `quarantined` and, in a dry run, those that would have gone. */
  readonly matched: number;
  readonly redriven: number;
  /** Sent back too often before, or truncated, and left where they are. */
  readonly quarantined: number;
  readonly isDryRun: boolean;
}
