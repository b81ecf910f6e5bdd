import type { HandlerHealth } from './health.js';
import type { HandlerKind, SendKind } from '../interceptor.js';

/**
 * What a process reports about itself. It is stored as JSON, keyed by `instance`. Counts start with the process, so a
 * reader computes rates from two announcements. Any process may write one, so a reader must validate it.
 */
export interface Announcement {
  readonly version: 1;
  readonly service: string;
  /** Unique for each bus. */
  readonly instance: string;
  readonly host?: string;
  readonly pid?: number;
  /** The engine's name. */
  readonly engine: string;
  /** Milliseconds since the epoch, like `sentAtMs`. */
  readonly startedAtMs: number;
  readonly sentAtMs: number;
  /** The longest time until the next announcement. It rises while the process is idle. */
  readonly intervalMs: number;
  /** `closed` in the last announcement of a process that shuts down gracefully. */
  readonly status: 'up' | 'down' | 'closed';
  /** Why it is down. */
  readonly reason?: string;
  readonly settings: AnnouncedSettings;
  /** Only some announcements repeat the contracts, because schemas are large. Absent means unchanged. */
  readonly contracts?: readonly AnnouncedContract[];
  readonly handlers: readonly AnnouncedHandler[];
  readonly sends: readonly AnnouncedSend[];
  readonly pendingRequests: number;
  readonly lateReplies: number;
  /**
   * The value of `BusHealth.outboxWaitingMs`. Absent if it is below a second, so that an idle relay does not change the
   * announcement.
   */
  readonly outboxWaitingMs?: number;
  /** How many items were left out to bound the size. A contract may also be listed without its schemas. */
  readonly omitted?: { readonly handlers: number; readonly sends: number; readonly contracts: number };
  /** The journal entries that were over the rate limit or could not be written. Absent without a journal. */
  readonly droppedJournalEntries?: number;
}

/** Options by name. They never include credentials or addresses. */
export type AnnouncedSettings = Readonly<Record<string, string | number | boolean>>;

/** A contract that the process handles, sends or declares. */
export interface AnnouncedContract {
  readonly name: string;
  readonly kind: 'topic' | 'queue' | 'call' | 'stream' | 'upload';
  /** The event, job or request. */
  readonly payload: AnnouncedCodec;
  /** The reply, the item of a stream, or the result of a tracked job. */
  readonly reply?: AnnouncedCodec;
  /** The kinds that the process has defined for a topic, if any. */
  readonly eventKinds?: readonly { readonly name: string; readonly payload: AnnouncedCodec }[];
  /** The kinds of a queue whose payloads are beyond version 1, if any. */
  readonly jobKindVersions?: readonly { readonly name: string; readonly version: number }[];
  /** Such as `tracked`, `priorities`, `broadcast`, `partitions`, `timeoutMs` and `attempts`. */
  readonly settings: AnnouncedSettings;
}

/** What a process without the contract needs in order to decode and encode its payloads. */
export interface AnnouncedCodec {
  readonly contentType: string;
  /** The version that the other fields describe, and that a sender writes. Absent for version 1. */
  readonly version?: number;
  readonly jsonSchema?: Readonly<Record<string, unknown>>;
  /** The message's full name, and a `FileDescriptorSet` in base64 that defines it. */
  readonly protobuf?: { readonly typeName: string; readonly descriptorSet: string };
}

/** A handler of the process. */
export interface AnnouncedHandler extends Omit<HandlerHealth, 'assigned'> {
  readonly kind: HandlerKind;
  /** The names of the contracts that it reads. */
  readonly contracts: readonly string[];
  /** For a worker: the kinds of job that it handles. The empty name stands for the jobs without a kind. */
  readonly jobKinds?: readonly string[];
  /** Such as `concurrency`, `order` and `timeoutMs`. */
  readonly settings: AnnouncedSettings;
  /** For a schedule: its recurrence as text, and its next tick in milliseconds since the epoch. */
  readonly schedule?: { readonly name: string; readonly when: string; readonly nextAtMs?: number };
  readonly attempts: AnnouncedOutcomes;
  /** For handlers of kinds: the attempts of each. The empty name stands for the messages without a kind. */
  readonly kindAttempts?: readonly ({ readonly kind: string } & Pick<AnnouncedOutcomes, 'succeeded' | 'failed'>)[];
}

/** The sends of the process to one contract. A request lasts until its reply. */
export interface AnnouncedSend {
  readonly kind: SendKind;
  readonly contract: string;
  readonly outcomes: AnnouncedOutcomes;
}

/** The counts and durations of sends or attempts. */
export interface AnnouncedOutcomes {
  readonly succeeded: number;
  /** By error type, such as `TIMED_OUT` or `NO_RESPONDER`. */
  readonly failed: Readonly<Record<string, number>>;
  /** The upper bounds of the histogram of all durations. */
  readonly boundsMs: readonly number[];
  /** One count for each bound, and a last one for longer durations. */
  readonly counts: readonly number[];
  /**
   * Further buckets for the durations above the last of `boundsMs`. Present only once there is such a duration.
   * Extending `counts` instead would enlarge every announcement, and a reader that compares two announcements could
   * mistake the change in its length for a restart of the process.
   */
  readonly longer?: Pick<AnnouncedOutcomes, 'boundsMs' | 'counts'>;
  readonly sumMs: number;
}
