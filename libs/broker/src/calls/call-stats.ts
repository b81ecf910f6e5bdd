import type { Refusal } from '@trunkline/call-router';

/** What has happened to the routed requests of a broker since it started. */
export interface CallCounters {
  requests: number;
  replies: number;
  /** `denied` is for a missing right or an exceeded size. */
  readonly refusals: Record<Refusal | 'denied', number>;
}

/** The calls that a broker routes. */
export interface CallStats extends Readonly<CallCounters> {
  readonly routers: number;
  readonly responders: number;
  /** The requests that wait for a slot, and their bytes. */
  readonly queued: number;
  readonly queuedBytes: number;
  /** The requests that are queued or running. */
  readonly unanswered: number;
}
