import type { Queue, Topic } from '../contracts/contract.js';
import type { PayloadCopy } from '../messages/claims.js';
import type { OutgoingMessage } from './messages.js';

/** The value of the `outbox` option. `postgresOutbox` from `trunkline/postgres` creates it. */
export interface OutboxOption {
  /** @internal Creates the outbox of one `Bus`, without I/O. */
  attach(bus: object): AttachedOutbox;
}

/**
 * The classes that an `outbox` option can provide. Nest needs its tokens before it knows the options, so an outbox's
 * library adds them when it is loaded.
 */
export const OUTBOX_TOKENS = new Set<abstract new (...args: never[]) => object>();

/** The calls on a contract that share a tag, such as a key or a job id, keep their order. */
export interface OrderScope {
  readonly contract: Topic<unknown, never> | Queue<unknown, never>;
  readonly tags: readonly string[];
  /** The tag of the job id, if the call has one. */
  readonly jobTag: string | undefined;
  /** For a write: called once its row is known to be sent or rolled back. */
  readonly onSettled?: () => void;
}

export interface OutboxMessage {
  readonly message: OutgoingMessage;
  readonly dueAtMs?: number;
  readonly delayMs: number | undefined;
  readonly copy: PayloadCopy | undefined;
}

/** Builds the message of a send, and passes it to `store`. An interceptor may drop it, or store it several times. */
export type BuildMessage = (store: (message: OutboxMessage) => Promise<void>) => Promise<unknown>;

/** An open transaction of the application. */
export interface OutboxTransaction {
  /** Stores a message in the savepoint that is current now, even if `build` is asynchronous. */
  write(scope: OrderScope, build: BuildMessage): Promise<void>;
  hasWritten(scope: OrderScope): Promise<boolean>;
}

export interface AttachedOutbox {
  /** Instances of {@link OUTBOX_TOKENS}. */
  readonly provided: readonly object[];
  /** Checks the database, and starts the relay. Later calls have the result of the first. */
  start(): Promise<void>;
  /** Like `start`, once the engine has connected. The relay may send from then on, also while the bus drains. */
  connected(): Promise<void>;
  /** A send passes its `channel`, so that the outbox can warn of a transaction that the send cannot join. */
  current(channel?: string): OutboxTransaction | undefined;
  /** Whether this process has written a message of the scope that may not have been sent. It does no I/O. */
  hasPending(scope: OrderScope): boolean;
  /** Resolves when those that are committed now have been sent. Rejects if the engine rejected the scope's job. */
  relayed(scope: OrderScope, timeoutMs: number): Promise<void>;
  /** A direct send reuses the scope's job id, so a rejection of the earlier row no longer concerns that id. */
  supersede(scope: OrderScope): void;
  /** Lets a transaction wait for calls of `relayed`. It ends early if those need the transaction's connection. */
  waitInTransaction(calls: Promise<unknown>): Promise<void>;
  /** Briefly relays the committed messages. Afterwards only a commit causes a poll, because the pool is about to close. */
  stopPolling(): Promise<void>;
  /** Resolves when the relay has no batch in flight. */
  idle(): Promise<void>;
  /** Ends the waits and the relay. Unsent rows are left to the next relay. */
  close(): void;
}
