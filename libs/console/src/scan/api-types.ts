/** Why a scan ended: it read everything that it could, or it used up that part of its budget. */
export type ScanStop = 'complete' | 'results' | 'messages' | 'bytes' | 'time';

/** A channel or partition that could not be read. */
export interface UnreadChannel {
  readonly channel: string;
  readonly partition?: number;
  readonly reason: string;
}

export interface ScanProgress {
  /** Offsets, so transaction markers and compacted messages count too. */
  readonly scanned: number;
  readonly remaining: number;
  readonly bytes: number;
  /** The message time up to which every readable partition has been scanned, if known. */
  readonly reachedMs?: number;
}
