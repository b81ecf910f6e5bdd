import type { DelayedJobs } from '../../core/port/inspection.js';
import type { DelayedMessage } from './delayed-message.js';

/** The records of a delay log that its forwarders have not committed. */
interface PendingDelays {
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
