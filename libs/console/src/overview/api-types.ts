import type { CallSummary } from '../calls/api-types.js';
import type { Rate, UncheckedAreas } from '../services/api-types.js';

/** The response of `/api/overview`, and each event of `/api/overview/live`. A value that is unknown is absent. */
export interface Overview extends UncheckedAreas {
  /** `healthy` only if every check has run and found nothing. */
  readonly status: 'healthy' | 'problems' | 'unknown';
  /** Critical ones first. */
  readonly problems: readonly Problem[];
  readonly totals: OverviewTotals;
  readonly topics: readonly TopicSummary[];
  readonly queues: readonly QueueSummary[];
  readonly calls: readonly CallSummary[];
}

export type ProblemKind =
  | 'handler-not-consuming'
  | 'handler-stalled'
  | 'handler-failing'
  | 'handler-rejecting'
  | 'handler-paused'
  | 'messages-missed'
  | 'invalid-table-key'
  | 'outbox-stalled'
  | 'group-kinds-differ'
  | 'service-down'
  | 'service-silent'
  | 'group-without-members'
  | 'subscriber-behind'
  | 'queue-without-workers'
  | 'old-waiting-job'
  | 'new-dead-letters'
  | 'old-dead-letters'
  | 'under-replicated-partitions'
  | 'offline-partitions'
  | 'quorum-lost'
  | 'call-failing'
  | 'call-without-responders';

export interface Problem {
  /** Stays the same while the problem lasts. */
  readonly id: string;
  readonly kind: ProblemKind;
  readonly severity: 'critical' | 'warning';
  /** The name of the affected group, queue, call or service. A handler without a group is named by its contract. */
  readonly subject: string;
  /** The service that has reported the problem, if one has. */
  readonly service?: string;
  /** Present if the problem is caused by a deliberate pause of the group or its handlers. */
  readonly isPaused?: true;
  readonly title: string;
  readonly detail: string;
  /** `href` is relative to the console's root. */
  readonly action: { readonly label: string; readonly href: string };
}

export interface OverviewTotals {
  /** Both are absent while the announcements cannot be read. */
  readonly services?: number | undefined;
  readonly instances?: number | undefined;
  readonly eventsPerSecond?: number | undefined;
  readonly jobsPerSecond?: number | undefined;
  readonly callsPerSecond?: number | undefined;
  readonly waitingJobs?: number | undefined;
  readonly deadLetters?: number | undefined;
}

export interface TopicSummary {
  readonly name: string;
  /** The bus or the brokers use it for themselves. */
  readonly isInternal: boolean;
  readonly partitions?: number | undefined;
  readonly perSecond?: number | undefined;
  /** Recent rates, oldest first. Absent if all are zero. */
  readonly trend?: readonly number[] | undefined;
  /** The groups and broadcast subscribers that read it. */
  readonly readers?: number | undefined;
  /** The largest lag of its groups. */
  readonly lag?: number | undefined;
  /** It is published to, and has no group or announced subscriber. */
  readonly isUnread: boolean;
}

export interface QueueSummary {
  readonly name: string;
  readonly addedPerSecond?: number | undefined;
  readonly attempts?: Rate | undefined;
  readonly trend?: readonly number[] | undefined;
  readonly waiting?: number | undefined;
  readonly oldestWaitingMs?: number | undefined;
  /** What its oldest job waits for. */
  readonly waitReason?: string | undefined;
  readonly workers?: number | undefined;
  readonly isPaused: boolean;
}
