/** What a handler's lane says of itself. */
export interface HandlerHealth {
  readonly name: string;
  readonly channel: string;
  /** Missing for broadcast. */
  readonly group?: string;
  /** `waiting`: the bus has not started. */
  readonly state: 'waiting' | 'starting' | 'running' | 'paused' | 'failed' | 'closed';
  /** Why it is not running. */
  readonly reason?: string;
  readonly inFlight: number;
  /** For how long a handler that is not through has kept messages waiting, ms: behind it, or for its place. 0: none does. */
  readonly stalledMs: number;
  /** Partitions it reads now, as `channel/partition`. */
  readonly assigned: readonly string[];
  /** Since the start of this process. */
  readonly handled: number;
  readonly retried: number;
  readonly deadLettered: number;
  /** Dropped unrun: its deadline had passed, or its caller had given up. */
  readonly expired: number;
}

/** Whether the bus does what it is for. */
export interface BusHealth {
  /** `up`: started, and every lane and the inbox run or are paused on purpose. Red never looks green. */
  readonly status: 'up' | 'down';
  readonly state: 'new' | 'starting' | 'running' | 'draining' | 'closed' | 'failed';
  readonly lanes: readonly HandlerHealth[];
  /** The inbox of this process; missing when nothing was asked for yet. */
  readonly inbox?: { readonly state: HandlerHealth['state']; readonly reason?: string; readonly partition: number };
  /** Why a background start has not finished, or what is wrong with the bus's internal channels (pauses, cancellations). */
  readonly reason?: string;
  readonly pendingRequests: number;
  readonly openStreams: number;
  /** Replies whose caller had given up already. */
  readonly lateReplies: number;
}
