import type { JobAdmission } from '@trunkline/jobs';

/**
 * Header values are bytes. The bus writes lower-case ASCII names; other names pass unchanged. If a name occurs twice,
 * the last value applies. Received headers are untrusted.
 */
export interface MessageHeaders extends ReadonlyMap<string, Uint8Array> {
  /** For lazily parsed headers: true if their count and total size are certainly within these limits. */
  areWithin?(countMax: number, bytesMax: number): boolean;
  /** @internal For lazily parsed headers: their size. */
  readonly encodedBytes?: number;
  /** @internal For lazily parsed headers: copies their bytes out of the buffer in which they arrived. */
  detach?(): void;
}

/** A message to be published. */
export interface OutgoingMessage {
  /** The topic's name in the engine: 1 to 249 of `[a-zA-Z0-9._-]`. */
  readonly channel: string;
  /** Messages with the same key keep their order. Without a key, the engine chooses the partition. */
  readonly key?: Uint8Array;
  /** null is a tombstone. */
  readonly value: Uint8Array | null;
  readonly headers: MessageHeaders;
  /** It overrides the key. A reply names the partition that its caller reads, and a job the one that owns it. */
  readonly partition?: number;
  /** The earliest time of delivery, in milliseconds since the epoch. Only for engines with `nativeDelay`. */
  readonly notBeforeMs?: number;
  /** It is dropped if a message with its key and this id was accepted within the window. Needs `dedupes`. */
  readonly dedupe?: Dedupe;
  /**
   * A copy of a message that the engine has stored before, such as a dead letter. `maxMessageBytes` does not apply to it,
   * because its original sender may have had a higher limit. The server may still reject it.
   */
  readonly isCopy?: boolean;
  /** @deprecated Has no effect, and the bus never sets it. */
  readonly deferAck?: boolean;
  /**
   * Telemetry, which may be lost. Its failure must not affect other messages, and `close` waits for it only briefly. It
   * is never published in one call with other messages.
   */
  readonly isBestEffort?: boolean;
  /**
   * Only for a queue of the job store, outside transactions: called before `publish` resolves, with what became of the
   * record. A message that `dedupe` drops is `taken`. If the engine cannot find out, it reports `unknown`.
   */
  readonly onAdmission?: (admission: JobAdmission) => void;
}

/** Identifies duplicate sends. */
export interface Dedupe {
  readonly id: string;
  /** Measured from the first message with this id. */
  readonly windowMs: number;
}

/** A message handed to a handler, with its attempt. */
export interface Delivery {
  readonly channel: string;
  readonly partition: number;
  /** Its offset, which increases within a partition. */
  readonly offset: number;
  /**
   * Incremented each time a broadcast subscription finds that the partition lost data and reuses offsets. Default: 0.
   */
  readonly epoch?: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: MessageHeaders;
  /** When the message was written, in milliseconds since the epoch. */
  readonly timestampMs: number;
  /**
   * 1 for the first delivery, incremented each time `deliver` rejects. If the engine stores a partition's progress, the
   * next owner continues the count; otherwise it restarts at 1.
   */
  readonly attempt: number;
  /** The `failures` of the last `RedeliverAfter`. It is stored like `attempt`. */
  readonly failures?: Failures;
  /** How many processes crashed while handling it, if the engine knows. Rejections do not count. See `countsCrashes`. */
  readonly crashes?: number;
  /**
   * Set if the engine knows that an earlier run ended without an outcome: its worker exited, was cut off or blocked for
   * too long (`lease-expired`), or gave it back after aborting its signal (`interrupted`).
   */
  readonly repeatReason?: 'lease-expired' | 'interrupted' | undefined;
  /**
   * The `localState` of the last `RedeliverAfter`. Absent on the first delivery, and discarded when the partition is
   * revoked.
   */
  readonly localState?: unknown;
  /**
   * With leases: a safe integer above that of every earlier lease of a message with this key, also across restarts. It
   * is at most the server's time in microseconds, unless leases outpace that. Absent if the engine cannot issue one.
   */
  readonly fencingToken?: number;
  /** Set for a transactional subscription. It is open until `deliver` settles. */
  readonly transaction?: DeliveryTransaction;
  /** With `isRequests`: it predates this member's first read of the log, so a crashed owner may have started it. */
  readonly isInherited?: boolean;
  /**
   * Set if it was passed to `OwnedPartition.insert`, and opaque to the engine. Its `offset` says nothing about the group's
   * position, and must not be committed.
   */
  readonly insertion?: object;
  /** @deprecated Never set: messages are delivered once they are replicated. */
  readonly replication?: Replication;
  /** @deprecated Use {@link crashes}. */
  readonly deaths?: number;
  /** @deprecated Use {@link localState}. */
  readonly memory?: unknown;
}

/** A partition that a subscription reads, from its assignment until it is revoked. */
export interface OwnedPartition {
  readonly partition: number;
  /** Permanently false once it starts no more deliveries. */
  readonly isOwned: boolean;
  /**
   * Delivers a message that is stored elsewhere as if it were the partition's next one: order, concurrency, pauses,
   * redeliveries and handovers apply to it. The engine stores nothing about it. Ignored unless `isOwned`.
   */
  insert(delivery: Delivery & { readonly insertion: object }): void;
}

/** @deprecated Messages are delivered once they are replicated. */
export interface Replication {
  whenComplete(listener: () => void): void;
}

/** The failed attempts that count against a message's retry policy. */
export interface Failures {
  readonly count: number;
  /** The time of the first failure, in milliseconds since the epoch. */
  readonly firstMs: number;
}

/**
 * Messages published in it become visible atomically with the delivery's acknowledgement, and never if it is rejected.
 */
export interface DeliveryTransaction {
  /** The `clusterId` of its engine. A bus on another cluster cannot send in it. */
  readonly clusterId?: string | undefined;
  /** Resolves once the engine has accepted the messages. It may buffer them until the delivery is committed. */
  publish(messages: readonly OutgoingMessage[]): Promise<void>;
  /** Discards everything published so far. */
  restart(): Promise<void>;
  /**
   * Calls `listener` once: with true after the commit, or with false if the messages published so far were discarded or
   * the outcome is unknown. The next delivery of the partition waits for it. The listener must not reject.
   */
  onOutcome?(listener: (isCommitted: boolean) => Promise<void>): void;
}
