import { setImmediate } from 'node:timers/promises';
import type { ChannelRange } from '@trunkline/bus/engine';
import type { StoredMessage } from '../payloads/decoder.js';

/** Selects messages. */
export interface Matcher {
  /** False only if no message in these encoded records can match. */
  mayMatch(channel: string, records: Buffer): boolean;
  matches(message: StoredMessage): boolean;
}

export interface WindowStats {
  bytes: number;
  /** Not earlier than the window's first message. Undefined if it has none. */
  firstMs?: number;
  /** Not later than the window's last message. */
  lastMs?: number;
}

/** Reads short ranges of partitions. It joins no group and creates nothing. */
export interface WindowReader {
  /** Calls `found` for each match, in offset order. Rejects if the window cannot be read, or `signal` is aborted. */
  read(
    window: ChannelRange,
    matcher: Matcher,
    found: (message: StoredMessage) => void,
    signal: AbortSignal,
  ): Promise<WindowStats>;
  close(): void;
}

/** A partition counts as unreadable if it delivers nothing for this long. */
export const STALL_TIMEOUT_MS = 5_000;

const SLICE_MS = 8;

/** Lets other work run during a long computation. The console may share its event loop with an application. */
export class TimeSlicer {
  #untilMs = performance.now() + SLICE_MS;
  #pause: Promise<void> | undefined;

  /** Returns a promise to wait for if the current slice is used up. */
  pause(): Promise<void> | undefined {
    if (performance.now() < this.#untilMs) return undefined;
    return (this.#pause ??= setImmediate().then(() => {
      this.#untilMs = performance.now() + SLICE_MS;
      this.#pause = undefined;
    }));
  }
}
