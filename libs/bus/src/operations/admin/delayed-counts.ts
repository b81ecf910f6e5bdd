import type { DelayedMessage } from './delayed-message.js';

/** How many pending records of delay logs a tool reads at most in order to count them. */
export const COUNTED_DELAYS_MAX = 20_000;

export interface DelayedJobs {
  readonly count: number;
  /** The earliest due time, in milliseconds since the epoch. */
  readonly nextMs: number | undefined;
}

/** The records of a delay log that its forwarders have not committed. */
export interface PendingDelays {
  readonly messages: readonly DelayedMessage[];
  readonly hasForwarders: boolean;
}

/** Counts the jobs in delay logs by their destination. */
export function countDelayed(logs: readonly PendingDelays[], nowMs: number): ReadonlyMap<string, DelayedJobs> {
  const totals = new Map<string, DelayedJobs>();
  for (const { messages, hasForwarders } of logs) {
    for (const { channel, dueAtMs, readyAtMs } of messages) {
      if (hasForwarders && readyAtMs < nowMs) continue; // The job was forwarded, but that is not committed yet.
      const { count = 0, nextMs = Infinity } = totals.get(channel) ?? {};
      totals.set(channel, { count: count + 1, nextMs: Math.min(nextMs, dueAtMs) });
    }
  }
  return totals;
}
