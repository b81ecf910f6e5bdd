import type { OutgoingMessage } from './engine.js';
import { TrunklineError } from './error.js';
import { HEADER } from './headers.js';
import { isBytes, typeName, wrongType } from './input-types.js';
import type { Limits } from './limits.js';
import type { EnqueueOptions, RequestOptions } from './options.js';

const HEADER_NAME_LENGTH_MAX = 1_024;
/** A key of this size is accepted however low `limits.messageBytesMax` is. */
const KEY_BYTES_ALLOWED = 65_536;
/** A delayed job may arrive with one more header, which holds a time of 13 digits. */
const DELAY_HEADER_BYTES = HEADER.notBefore.length + 13;

/**
 * Checks a complete message, with the headers of the bus and of interceptors, before it joins a batch that other sends
 * share. The header limits are those that receivers enforce. Throws `MISUSE` or `MESSAGE_TOO_LARGE`.
 */
export function checkMessage(message: OutgoingMessage, limits: Limits, isDelayed = false): void {
  const { channel, key, headers } = message;
  let bytes = isDelayed ? DELAY_HEADER_BYTES : 0;
  headers.forEach((value: unknown, name: unknown) => {
    if (typeof name !== 'string' || name.length > HEADER_NAME_LENGTH_MAX) {
      const detail = `${channel}: a header name must be a string of at most ${HEADER_NAME_LENGTH_MAX} characters`;
      throw new TrunklineError('MISUSE', detail);
    }
    if (!isBytes(value)) throw wrongType(`${channel}: header "${name}"`, 'a Uint8Array', value);
    bytes += name.length + value.length;
  });
  const count = headers.size + (isDelayed ? 1 : 0);
  if (count > limits.headersMax) {
    throw overLimit(`${channel}: ${count} headers including those of the bus`, limits.headersMax, 'headersMax');
  }
  if (bytes > limits.headerBytesMax) {
    const size = `${channel}: ${bytes} bytes of headers including those of the bus`;
    throw overLimit(size, limits.headerBytesMax, 'headerBytesMax');
  }
  if (key !== undefined && key.length > KEY_BYTES_ALLOWED && key.length > limits.messageBytesMax) {
    throw overLimit(`${channel}: a key of ${key.length} bytes`, limits.messageBytesMax, 'messageBytesMax');
  }
}

/** The same for a message that the application stored or built, so that none of its fields can be trusted. */
export function checkPrepared(message: OutgoingMessage, dueAtMs: number | undefined, limits: Limits): void {
  const { channel, key, value } = message;
  if (key !== undefined && !isBytes(key)) throw wrongType(`${channel}: key`, 'a Uint8Array', key);
  if (value !== null && !isBytes(value)) throw wrongType(`${channel}: value`, 'a Uint8Array or null', value);
  if (dueAtMs !== undefined && !Number.isFinite(dueAtMs)) {
    throw wrongType(`${channel}: dueAtMs`, 'a finite number', dueAtMs);
  }
  checkMessage(message, limits);
}

/** Throws `MISUSE` for a key that is neither text nor bytes. `null`, which `message.key` may be, means no key. */
export function checkKey(channel: string, key: unknown): void {
  if (key === undefined || key === null || typeof key === 'string' || isBytes(key)) return;
  throw wrongType(`${channel}: key`, 'a string or a Uint8Array', key);
}

/** Throws `MISUSE` for an option of the wrong type. Ranges are checked where the options are used. */
export function checkJobOptions(queue: string, options: EnqueueOptions): void {
  const { dedupeId, delayMs, at, expiresAt } = options;
  const priority: unknown = options.priority ?? 'normal';
  if (dedupeId !== undefined && typeof dedupeId !== 'string')
    throw wrongType(`${queue}: dedupeId`, 'a string', dedupeId);
  if (typeof (delayMs ?? 0) !== 'number') throw wrongType(`${queue}: delayMs`, 'a number', delayMs);
  if (at !== undefined && typeName(at) !== 'Date') throw wrongType(`${queue}: at`, 'a Date', at);
  if (expiresAt !== undefined && typeName(expiresAt) !== 'Date') {
    throw wrongType(`${queue}: expiresAt`, 'a Date', expiresAt);
  }
  if (priority !== 'high' && priority !== 'normal') {
    throw new TrunklineError('MISUSE', `${queue}: priority must be 'high' or 'normal', got ${String(priority)}`);
  }
}

/** Throws `MISUSE` for an option of the wrong type, before the request takes a slot. */
export function checkRequestOptions(call: string, { signal, timeoutMs }: RequestOptions): void {
  if (typeof (timeoutMs ?? 0) !== 'number') throw wrongType(`${call}: timeoutMs`, 'a number', timeoutMs);
  if (signal !== undefined && signal !== null && typeof signal.addEventListener !== 'function') {
    throw wrongType(`${call}: signal`, 'an AbortSignal', signal);
  }
}

function overLimit(size: string, limit: number, name: keyof Limits): TrunklineError {
  return new TrunklineError('MESSAGE_TOO_LARGE', `${size}, over the limit of ${limit} (limits.${name})`);
}
