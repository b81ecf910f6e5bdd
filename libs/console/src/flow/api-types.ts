import type { MessageKind, MessageSummary } from '../payloads/api-types.js';
import type { UnreadChannel } from '../scan/api-types.js';

/** Something that happened to a message. */
export interface FlowStep {
  /** `sent`: it reached its channel. `delayed`: it was stored before it was due. */
  readonly type: 'sent' | 'delayed' | 'attempt' | 'reply' | 'dead-letter' | 'redrive' | 'discard';
  readonly atMs: number;
  /** For an attempt, how long it ran. For a delay, the time until the job is due. */
  readonly durationMs?: number;
  /** The stored record of this step. */
  readonly message?: MessageSummary;
  readonly service?: string;
  readonly handler?: string;
  readonly group?: string;
  readonly attempt?: number;
  /** For an attempt, as in the journal. */
  readonly outcome?: string;
  /** For a reply to a streaming call, the number of its items. */
  readonly items?: number;
  readonly error?: { readonly code: string; readonly message: string };
}

/** A message of a flow, with all its copies. */
export interface FlowNode {
  readonly id: string;
  readonly causeId?: string;
  /** The number of its causes that are in the flow. */
  readonly depth: number;
  /** Set if it has a cause that was not found. */
  readonly isCauseMissing?: true;
  readonly kind: MessageKind;
  /** The channel that it was sent to. */
  readonly channel: string;
  /** The service that sent it. */
  readonly source?: string;
  /** For a tracked job. */
  readonly job?: { readonly queue: string; readonly id: string };
  readonly message: MessageSummary;
  /** In order of time. */
  readonly steps: readonly FlowStep[];
}

/** An event of `GET /flow`. Each one replaces the previous one. */
export interface FlowEvent {
  readonly phase: 'locating' | 'messages' | 'attempts' | 'done';
  readonly scanned: number;
  readonly rootId?: string;
  /** Depth first: each node is followed by its effects, in the order in which they were sent. */
  readonly nodes: readonly FlowNode[];
  /** What may be missing from the flow, and why. */
  readonly gaps: readonly string[];
  readonly unread: readonly UnreadChannel[];
}
