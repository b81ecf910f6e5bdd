import type { ReplicatedState } from '@trunkline/kernel';

/** The current time. It is passed in with each input, because a state machine has no clock of its own. */
export interface Now {
  /** Milliseconds since 1970, for timestamps that are stored. May jump. */
  readonly wallMs: number;
  /** Monotonic milliseconds from an arbitrary origin, for deadlines. Not comparable across restarts. */
  readonly monotonicMs: number;
}

/** Sends the response to one request. Called at most once. */
export type Reply<Result> = (response: Result) => void;

/**
 * The result of one input. Its replies may also complete other requests: a parked JoinGroup, for example, gets its
 * response when the join phase ends.
 *
 * The runtime runs `replies` in order, after all `records` are committed and replayed.
 */
export interface Step<Record> {
  readonly records: readonly Record[];
  readonly replies: readonly (() => void)[];
}

/**
 * A coordinator's state machine over one log.
 *
 * Only `replay` changes durable state. A machine may also keep state that Kafka keeps only in memory, such as parked
 * requests and session deadlines. `decide` changes that state immediately, and it is discarded with the machine if an
 * append fails.
 *
 * The runtime serialises the inputs of each key. An `exclusive` input is decided only when no record of its key is in
 * flight; `shared` inputs may overlap. A decision therefore never depends on records that may still fail.
 */
export interface StateMachine<Input, Record> extends ReplicatedState<Record> {
  keyOf(input: Input): string;
  modeOf(input: Input): 'shared' | 'exclusive';
  decide(input: Input, now: Now): Step<Record>;
  /**
   * The transaction to which the input's records belong, if any. They may be rejected, for example from a fenced
   * producer, so they are appended separately from the records of other inputs. Such an input must be `shared`.
   */
  transactionOf?(input: Input): ShardTransaction | undefined;
  /** Applies the end of a transaction. Like `replay`, it is called in log order. */
  replayMarker?(marker: ShardMarker): void;
  /** Called after the log has been replayed. Builds the in-memory state, with deadlines counted from `now`. */
  loaded(now: Now): void;
  /**
   * Called after a slow commit for this key, before its next decision. Its clients could neither be served nor receive
   * responses during the commit, which took `waitedMs`.
   */
  waited(key: string, now: Now, waitedMs?: number): void;
  /** The monotonic time at which `due` next returns inputs, or undefined if nothing is scheduled. */
  nextDueMs(): number | undefined;
  /** Returns the timer inputs that are due. Each is returned once. */
  due(now: Now): readonly Input[];
  /** Lazily yields records that describe the complete durable state and can replace all earlier records. */
  snapshot(): Iterable<Record>;
  /** The number of records that `snapshot` would yield. */
  readonly entries: number;
}

/** Encodes and decodes the records of a state machine. */
export interface RecordCodec<Record> {
  encode(record: Record): ShardRecord;
  /** Returns undefined for a record of an unknown type, which is then skipped. */
  decode(record: ShardRecord): Record | undefined;
}

/** An encoded record in a coordinator's log. A null value is a tombstone. */
export interface ShardRecord {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
  /** The producer in whose open transaction the record was written. */
  readonly producer?: ShardProducer;
  /** Marks a snapshot's copy of a record whose position in the log matters. */
  readonly isCopy?: boolean;
  /** Set only by `ShardLog.readAll`: the record is this marker, and its key and value have no meaning. */
  readonly marker?: ShardMarker;
}

/** A transactional producer. */
export interface ShardProducer {
  readonly producerId: bigint;
  readonly producerEpoch: number;
}

/** The open transaction in which a request writes. */
export interface ShardTransaction {
  readonly producer: ShardProducer;
  /** Called in the tick of the append. It throws an ApiError if a marker has overtaken the request. */
  readonly beforeAppend?: (() => void) | undefined;
}

/** The end of a producer's transaction in a shard's log. */
export interface ShardMarker extends ShardProducer {
  /** False for an abort. */
  readonly committed: boolean;
  readonly coordinatorEpoch: number;
  /** From 2, the marker has a higher epoch than the transaction's records. It is not stored. Default: 0. */
  readonly transactionVersion?: number;
}

/**
 * The log of one shard: the runtime's view of a partition of an internal topic.
 *
 * The runtime makes one or more appends in one tick, and then waits until all of them have settled.
 */
export interface ShardLog {
  /** Offset of the next record. */
  readonly endOffset: number;
  /**
   * Appends the records consecutively, in one write if they fit into one batch. Resolves when they are below the high
   * watermark, and rejects with an ApiError if they will not get there. Throws an ApiError synchronously if the log
   * accepts no writes; in that case nothing was written.
   */
  append(records: readonly ShardRecord[], wallMs: number): Promise<void>;
  /** Appends a transaction marker, as `append` does records. Also throws if the producer or coordinator is fenced. */
  appendMarker?(marker: ShardMarker, wallMs: number): Promise<void>;
  /** Reads from the log start to the current end, in chunks. Rejects with an ApiError. */
  readAll(): AsyncIterable<readonly ShardRecord[]>;
  /**
   * Resolves when the high watermark reaches the current end. Returns undefined if it already has. Rejects with an
   * ApiError if the log fails or loses leadership first.
   */
  whenCommitted(): Promise<void> | undefined;
  /** Discards the records below `offset`. The new start is durable when the promise resolves. */
  advanceStart(offset: number): Promise<void>;
}
