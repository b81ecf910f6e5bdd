import type { Rate, UncheckedAreas } from '../services/api-types.js';

/** The response of `/api/calls`, and each event of `/api/calls/live`. */
export interface CallList extends UncheckedAreas {
  /** The period that counts and latencies cover. */
  readonly windowMs: number;
  readonly calls: readonly CallSummary[];
}

/** The requests of a period. */
export interface CallOutcomes {
  readonly requests: number;
  readonly timeouts: number;
  /** Requests that failed because the call had no responder. */
  readonly unanswered: number;
  /** All other failures. */
  readonly errors: number;
  /** Absent without requests. */
  readonly latency?: Latency | undefined;
}

/** Percentiles are estimated from a histogram, which cannot tell durations outside `rangeMs` apart. */
export interface Latency {
  readonly meanMs: number;
  readonly p50Ms: number;
  readonly p95Ms: number;
  readonly p99Ms: number;
  readonly rangeMs: readonly [lowest: number, highest: number];
}

export interface CallSummary {
  readonly name: string;
  /** Absent if no process announces the call. */
  readonly kind?: 'call' | 'stream' | 'upload' | undefined;
  readonly perSecond?: number | undefined;
  readonly trend?: readonly number[] | undefined;
  /** Absent if unknown. */
  readonly responders?: number | undefined;
  /** Where `outcomes` were measured. Responders see neither the time in transit nor timeouts. */
  readonly measuredBy?: 'callers' | 'responders' | undefined;
  /** Absent if no process announces that it sends or handles the call. */
  readonly outcomes?: CallOutcomes | undefined;
}

/** The response of `/api/call/:name`, and each event of `/api/call/:name/live`. */
export interface CallDetail extends CallSummary, UncheckedAreas {
  readonly windowMs: number;
  readonly timeoutMs?: number | undefined;
  readonly steps: readonly CallStep[];
  /** `counts` has one entry for each upper bound, and a last one for longer durations. */
  readonly histogram: { readonly boundsMs: readonly number[]; readonly counts: readonly number[] };
  readonly failures: readonly { readonly type: string; readonly count: number }[];
  readonly services: readonly CallService[];
}

export interface CallStep {
  /** The end of the step. */
  readonly timeMs: number;
  readonly perSecond: number;
  readonly timeoutsPerSecond: number;
  /** All failures except timeouts. */
  readonly errorsPerSecond: number;
  readonly latency?: Latency | undefined;
}

export interface CallService {
  readonly service: string;
  readonly role: 'caller' | 'responder';
  /** Absent while an outage keeps the service's announcements from the console. */
  readonly instances?: number | undefined;
  readonly rate?: Rate | undefined;
  readonly outcomes: CallOutcomes;
}
