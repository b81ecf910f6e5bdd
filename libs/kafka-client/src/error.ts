import { LEADER_CHANGE_MS } from '@trunkline/kernel';
import { ERROR_CODES, type ErrorName, errorName } from '@trunkline/kafka-protocol';

/** Errors that the client raises itself. Brokers never send them, and they have no numeric code. */
export const CLIENT_ERRORS = {
  /** The client, producer, consumer or admin is closed. */
  CLOSED: { retriable: false },
  /** No connection could be made to a broker that can serve the request. */
  UNREACHABLE: { retriable: true },
  /** The connection closed before the response arrived. The request may have taken effect. */
  DISCONNECTED: { retriable: true },
  /** No response arrived in time. The request may have taken effect. */
  TIMED_OUT: { retriable: true },
  /** A buffer, queue or in-flight limit of this client is full. */
  OVERLOADED: { retriable: true },
  /** An argument or option is invalid, or the call is not allowed in this state. */
  MISUSE: { retriable: false },
  /** A broker sent an invalid response. A malformed frame also closes the connection. */
  PROTOCOL_VIOLATION: { retriable: true },
  /** The broker supports no usable version of a required API. */
  UNSUPPORTED_BROKER: { retriable: false },
  /** The caller's AbortSignal was aborted. */
  ABORTED: { retriable: false },
  /** The log was truncated below the consumer's position, so records that were read no longer exist (KIP-320). */
  LOG_TRUNCATED: { retriable: false },
} as const satisfies Record<string, { retriable: boolean }>;

export type ClientErrorName = keyof typeof CLIENT_ERRORS;
export type KafkaErrorName = Exclude<ErrorName, 'NONE'> | ClientErrorName;

export interface KafkaErrorOptions {
  /** The subject of the error: `topic orders/3`, `group mail`, `broker 127.0.0.1:9092`. */
  readonly about?: string;
  /** Advice for the caller, as a sentence without a full stop. */
  readonly advice?: string;
  readonly cause?: unknown;
}

/**
 * The client's error type. `code` is the name of a Kafka error code or a {@link ClientErrorName}.
 *
 * `retriable` says whether the same call may succeed later without any intervention. By the time a caller sees a
 * retriable error, the client has already retried for as long as it was allowed to.
 */
export class KafkaError extends Error {
  readonly about: string | undefined;
  readonly advice: string | undefined;

  constructor(
    readonly code: KafkaErrorName,
    readonly detail: string,
    options: KafkaErrorOptions = {},
  ) {
    const { about, advice, cause } = options;
    const text = `[${code}] ${about === undefined ? '' : `${about}: `}${detail}${advice === undefined ? '' : `; ${advice}`}`;
    super(text, cause === undefined ? undefined : { cause });
    this.name = 'KafkaError';
    this.about = about;
    this.advice = advice;
  }

  /** Kafka's numeric error code; undefined for client-side errors. */
  get number(): number | undefined {
    return isClientError(this.code) ? undefined : ERROR_CODES[this.code].code;
  }

  get retriable(): boolean {
    return isClientError(this.code) ? CLIENT_ERRORS[this.code].retriable : ERROR_CODES[this.code].retriable;
  }

  is(...codes: readonly KafkaErrorName[]): boolean {
    return codes.includes(this.code);
  }

  /** @internal Whether the error only says that a partition's leader or a group's coordinator is changing. */
  get isLeaderChange(): boolean {
    return (
      this.is('NOT_LEADER_OR_FOLLOWER', 'FENCED_LEADER_EPOCH', 'UNKNOWN_LEADER_EPOCH') ||
      this.is('NOT_COORDINATOR', 'COORDINATOR_LOAD_IN_PROGRESS')
    );
  }

  /** @internal Whether health reports the error, if attempts have failed without interruption for `failingForMs`. */
  isFailureAfter(failingForMs: number): boolean {
    // A client with stale metadata also meets a stopped broker. The engine reports a broker that it needs and cannot reach.
    return !(this.isLeaderChange || this.is('DISCONNECTED', 'UNREACHABLE')) || failingForMs >= LEADER_CHANGE_MS;
  }

  /** Creates the error for a code from a broker, with the broker's own message if it sent one. Undefined for 0. */
  static ofCode(code: number, about: string, message?: string | null, advice?: string): KafkaError | undefined {
    if (code === 0) return undefined;
    const name = errorName(code) as Exclude<ErrorName, 'NONE'>;
    const detail =
      message ||
      (name === 'UNKNOWN_SERVER_ERROR' && code !== -1 ? `error code ${code}` : 'the broker rejected the request');
    return new KafkaError(name, detail, { about, ...(advice !== undefined && { advice }) });
  }

  /** Throws the error for a code from a broker, unless the code is 0. */
  static check(code: number, about: string, message?: string | null, advice?: string): void {
    const error = KafkaError.ofCode(code, about, message, advice);
    if (error !== undefined) throw error;
  }

  /** Wraps any thrown value in a KafkaError, unless it already is one. */
  static from(reason: unknown, code: ClientErrorName, about?: string): KafkaError {
    if (reason instanceof KafkaError) return reason;
    const detail = reason instanceof Error ? reason.message : String(reason);
    return new KafkaError(code, detail, { cause: reason, ...(about !== undefined && { about }) });
  }
}

function isClientError(code: KafkaErrorName): code is ClientErrorName {
  return Object.hasOwn(CLIENT_ERRORS, code);
}
