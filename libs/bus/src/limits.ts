import type { Engine } from './engine.js';
import { TrunklineError } from './error.js';

/** A limit on everything, with its unit in its name. */
export interface Limits {
  /** Bytes of a message's value. Default 1 MiB; the engine's own limit when that is lower. */
  readonly messageBytesMax: number;
  /** Headers of a message. One more on the way in is a decoding error. */
  readonly headersMax: number;
  /** Bytes of a message's header names and values together. */
  readonly headerBytesMax: number;
  /** Messages handed to the engine, or waiting to be, that it has not answered. */
  readonly sendsPendingMax: number;
  /** Bytes of the values of those. */
  readonly sendBytesPendingMax: number;
  /** With `connectInBackground`: how long a send waits for the first connection before it fails with `ENGINE_UNAVAILABLE`. */
  readonly connectWaitMs: number;
  /** How long an asynchronous validator may take with `validateOnSend` before the send fails with `TIMED_OUT`. */
  readonly validationTimeoutMs: number;
  /** Handlers of a lane that run at once, when the handler does not say. */
  readonly concurrency: number;
  /** Requests of this process without an answer. */
  readonly requestsPendingMax: number;
  /**
   * How long a call has to be without responders before its callers are told `NO_RESPONDER`, ms. The default is the engine's
   * `emptyGroupMs`, else the time in which a group misses or finds its members again when a broker dies: 10,000.
   */
  readonly responderAbsenceMs: number;
  /** A stream or an upload whose other end says nothing for so long ends with `STREAM_BROKEN`, ms. */
  readonly streamSilenceMs: number;
  /** Streams and uploads that this process began, and as many that it answers. */
  readonly streamsOpenMax: number;
  /** Items of a stream, or parts of an upload, that may be on their way or wait unread. */
  readonly streamCreditItems: number;
  /** Partitions of the inbox if it is made now. Processes share them when there are more. */
  readonly inboxPartitions: number;
  /** How long replies are kept in the inbox. */
  readonly inboxRetentionMs: number;
}

export type LimitOptions = Partial<Limits>;

export const DEFAULT_LIMITS: Limits = Object.freeze({
  messageBytesMax: 1_048_576,
  headersMax: 100,
  headerBytesMax: 65_536,
  sendsPendingMax: 100_000,
  sendBytesPendingMax: 268_435_456,
  connectWaitMs: 5_000,
  validationTimeoutMs: 10_000,
  concurrency: 16,
  requestsPendingMax: 10_000,
  responderAbsenceMs: 10_000,
  streamSilenceMs: 10_000,
  streamsOpenMax: 256,
  streamCreditItems: 32,
  inboxPartitions: 16,
  inboxRetentionMs: 600_000,
});

const UPPER: Limits = {
  messageBytesMax: 1_073_741_824,
  headersMax: 10_000,
  headerBytesMax: 16_777_216,
  sendsPendingMax: 10_000_000,
  sendBytesPendingMax: 17_179_869_184,
  connectWaitMs: 86_400_000,
  validationTimeoutMs: 86_400_000,
  concurrency: 10_000,
  requestsPendingMax: 1_000_000,
  responderAbsenceMs: 86_400_000,
  streamSilenceMs: 86_400_000,
  streamsOpenMax: 100_000,
  streamCreditItems: 1_024,
  inboxPartitions: 1_000,
  inboxRetentionMs: 604_800_000,
};

/** What an engine says of limits. */
type LimitingEngine = Pick<Engine, 'name' | 'messageBytesMax' | 'emptyGroupMs'>;

/** The defaults with `given` over them. Throws `MISUSE` that names the limit, the value and what is allowed. */
export function limitsOf(given: LimitOptions | undefined, engine: LimitingEngine): Limits {
  const messageBytesMax = Math.min(DEFAULT_LIMITS.messageBytesMax, engine.messageBytesMax);
  const { emptyGroupMs: responderAbsenceMs = DEFAULT_LIMITS.responderAbsenceMs } = engine;
  const limits: Limits = { ...DEFAULT_LIMITS, messageBytesMax, responderAbsenceMs };
  for (const name of Object.keys(given ?? {})) {
    if (!isLimit(name)) throw new TrunklineError('MISUSE', `limits.${name} is not a limit of the bus`);
    const value = given?.[name];
    if (value === undefined) continue;
    if (!Number.isSafeInteger(value) || value < 1 || value > UPPER[name]) {
      throw new TrunklineError('MISUSE', `limits.${name} is ${value}; give a whole number from 1 to ${UPPER[name]}`);
    }
    Object.assign(limits, { [name]: value });
  }
  if (limits.messageBytesMax > engine.messageBytesMax) {
    const detail = `limits.messageBytesMax is ${limits.messageBytesMax}; the engine ${engine.name} takes ${engine.messageBytesMax}`;
    throw new TrunklineError('MISUSE', `${detail}; lower it, or raise the engine's own`);
  }
  return Object.freeze(limits);
}

function isLimit(name: string): name is keyof Limits {
  return Object.hasOwn(DEFAULT_LIMITS, name);
}
