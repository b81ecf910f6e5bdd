import type { Engine } from './engine.js';
import { TrunklineError } from './error.js';

/** A limit on everything, with its unit in its name. */
export interface BusLimits {
  /** Bytes of a message's value. Default 1 MiB; the engine's own limit when that is lower. */
  readonly maxMessageBytes: number;
  /** Headers of a message. One more on the way in is a decoding error. */
  readonly maxHeaders: number;
  /** Bytes of a message's header names and values together. */
  readonly maxHeaderBytes: number;
  /** Messages handed to the engine, or waiting to be, that it has not answered. */
  readonly maxPendingSends: number;
  /** Bytes of the values of those. */
  readonly maxPendingSendBytes: number;
  /** With `connectInBackground`: how long a send waits for the first connection before it fails with `ENGINE_UNAVAILABLE`. */
  readonly connectWaitMs: number;
  /** How long an asynchronous validator may take with `validateOnSend` before the send fails with `TIMED_OUT`. */
  readonly validationTimeoutMs: number;
  /** Handlers of a lane that run at once, when the handler does not say. */
  readonly concurrency: number;
  /** Requests of this process without an answer. */
  readonly maxPendingRequests: number;
  /**
   * How long a call has to be without responders before its callers are told `NO_RESPONDER`, ms. The default is the engine's
   * `emptyGroupMs`, else the time in which a group misses or finds its members again when a broker dies: 10,000.
   */
  readonly responderAbsenceMs: number;
  /** A stream or an upload whose other end says nothing for so long ends with `STREAM_BROKEN`, ms. */
  readonly streamSilenceMs: number;
  /** Streams and uploads that this process began, and as many that it answers. */
  readonly maxOpenStreams: number;
  /** Items of a stream, or parts of an upload, that may be on their way or wait unread. */
  readonly streamCreditItems: number;
  /** Partitions of the inbox if it is made now. Processes share them when there are more. */
  readonly inboxPartitions: number;
  /** How long replies are kept in the inbox. */
  readonly inboxRetentionMs: number;
}

/** The earlier names of the limits. If both names of a limit are given, the current one applies. */
interface RenamedLimits {
  /** @deprecated Use `maxMessageBytes`. */
  readonly messageBytesMax: number;
  /** @deprecated Use `maxHeaders`. */
  readonly headersMax: number;
  /** @deprecated Use `maxHeaderBytes`. */
  readonly headerBytesMax: number;
  /** @deprecated Use `maxPendingSends`. */
  readonly sendsPendingMax: number;
  /** @deprecated Use `maxPendingSendBytes`. */
  readonly sendBytesPendingMax: number;
  /** @deprecated Use `maxPendingRequests`. */
  readonly requestsPendingMax: number;
  /** @deprecated Use `maxOpenStreams`. */
  readonly streamsOpenMax: number;
}

/** The current name of each renamed limit. */
export const RENAMED_LIMITS = {
  messageBytesMax: 'maxMessageBytes',
  headersMax: 'maxHeaders',
  headerBytesMax: 'maxHeaderBytes',
  sendsPendingMax: 'maxPendingSends',
  sendBytesPendingMax: 'maxPendingSendBytes',
  requestsPendingMax: 'maxPendingRequests',
  streamsOpenMax: 'maxOpenStreams',
} as const satisfies Record<keyof RenamedLimits, keyof BusLimits>;

export type LimitOptions = Partial<BusLimits & RenamedLimits>;

export const DEFAULT_BUS_LIMITS: BusLimits = Object.freeze({
  maxMessageBytes: 1_048_576,
  maxHeaders: 100,
  maxHeaderBytes: 65_536,
  maxPendingSends: 100_000,
  maxPendingSendBytes: 268_435_456,
  connectWaitMs: 5_000,
  validationTimeoutMs: 10_000,
  concurrency: 16,
  maxPendingRequests: 10_000,
  responderAbsenceMs: 10_000,
  streamSilenceMs: 10_000,
  maxOpenStreams: 256,
  streamCreditItems: 32,
  inboxPartitions: 16,
  inboxRetentionMs: 600_000,
});

const UPPER_BOUNDS: BusLimits = {
  maxMessageBytes: 1_073_741_824,
  maxHeaders: 10_000,
  maxHeaderBytes: 16_777_216,
  maxPendingSends: 10_000_000,
  maxPendingSendBytes: 17_179_869_184,
  connectWaitMs: 86_400_000,
  validationTimeoutMs: 86_400_000,
  concurrency: 10_000,
  maxPendingRequests: 1_000_000,
  responderAbsenceMs: 86_400_000,
  streamSilenceMs: 86_400_000,
  maxOpenStreams: 100_000,
  streamCreditItems: 1_024,
  inboxPartitions: 1_000,
  inboxRetentionMs: 604_800_000,
};

/** What an engine says of limits. */
type LimitingEngine = Pick<Engine, 'name' | 'messageBytesMax' | 'emptyGroupMs'>;

/** Applies `options` over the defaults. Throws `MISUSE` with the limit's name, its value and the allowed range. */
export function resolveLimits(options: LimitOptions | undefined, engine: LimitingEngine): BusLimits {
  const limits = {
    ...DEFAULT_BUS_LIMITS,
    maxMessageBytes: Math.min(DEFAULT_BUS_LIMITS.maxMessageBytes, engine.messageBytesMax),
    responderAbsenceMs: engine.emptyGroupMs ?? DEFAULT_BUS_LIMITS.responderAbsenceMs,
  };
  for (const [given, value] of Object.entries(options ?? {})) {
    const name = currentName(given);
    if (value === undefined || (name !== given && options?.[name] !== undefined)) continue;
    if (!Number.isSafeInteger(value) || value < 1 || value > UPPER_BOUNDS[name]) {
      const detail = `limits.${given} must be an integer from 1 to ${UPPER_BOUNDS[name]}, got ${value}`;
      throw new TrunklineError('MISUSE', detail);
    }
    if (name === 'maxMessageBytes' && value > engine.messageBytesMax) {
      const detail = `limits.${given} is ${value}, but the ${engine.name} engine accepts at most ${engine.messageBytesMax} bytes`;
      throw new TrunklineError('MISUSE', `${detail}; lower it, or raise the engine's limit`);
    }
    limits[name] = value;
  }
  return Object.freeze(limits);
}

function currentName(name: string): keyof BusLimits {
  if (Object.hasOwn(DEFAULT_BUS_LIMITS, name)) return name as keyof BusLimits;
  if (Object.hasOwn(RENAMED_LIMITS, name)) return RENAMED_LIMITS[name as keyof RenamedLimits];
  throw new TrunklineError('MISUSE', `unknown option limits.${name}`);
}
