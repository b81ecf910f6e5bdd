import type { OutgoingMessage } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import { HEADER } from '../../core/messages/headers.js';
import { isBytes, wrongType } from '../../core/options/input-types.js';
import type { BusLimits } from '../../core/options/limits.js';
import type { RequestOptions } from '../../core/options/send-options.js';

const HEADER_NAME_LENGTH_MAX = 1_024;
/** A key of this size is accepted however low `limits.maxMessageBytes` is. */
const KEY_BYTES_ALLOWED = 65_536;
/** A delayed job may arrive with one more header, which holds a time of 13 digits. */
const DELAY_HEADER_BYTES = HEADER.notBefore.length + 13;

/**
 * Checks a complete message, with the headers of the bus and of interceptors, before it joins a batch that other sends
 * share. The header limits are those that receivers enforce. Throws `MISUSE` or `MESSAGE_TOO_LARGE`.
 */
export function checkMessage(message: OutgoingMessage, limits: BusLimits): void {
  checkHeaders(message, limits, false);
  checkKeySize(message, limits);
}

/** The header part of {@link checkMessage}. */
export function checkHeaders({ channel, headers }: OutgoingMessage, limits: BusLimits, isDelayed: boolean): void {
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
  if (count > limits.maxHeaders) {
    throw overLimit(`${channel}: ${count} headers including those of the bus`, limits.maxHeaders, 'maxHeaders');
  }
  if (bytes > limits.maxHeaderBytes) {
    const size = `${channel}: ${bytes} bytes of headers including those of the bus`;
    throw overLimit(size, limits.maxHeaderBytes, 'maxHeaderBytes');
  }
}

/** The key part of {@link checkMessage}. */
export function checkKeySize({ channel, key }: OutgoingMessage, limits: BusLimits): void {
  if (key !== undefined && key.length > KEY_BYTES_ALLOWED && key.length > limits.maxMessageBytes) {
    throw overLimit(`${channel}: a key of ${key.length} bytes`, limits.maxMessageBytes, 'maxMessageBytes');
  }
}

/** Like {@link checkMessage}, for a message that the application stored or built, so that no field can be trusted. */
export function checkPrepared(message: OutgoingMessage, dueAtMs: number | undefined, limits: BusLimits): void {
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

/** Throws `MISUSE` for an option of the wrong type, before the request takes a slot. */
export function checkRequestOptions(call: string, { signal, timeoutMs }: RequestOptions): void {
  if (typeof (timeoutMs ?? 0) !== 'number') throw wrongType(`${call}: timeoutMs`, 'a number', timeoutMs);
  if (signal !== undefined && signal !== null && typeof signal.addEventListener !== 'function') {
    throw wrongType(`${call}: signal`, 'an AbortSignal', signal);
  }
}

function overLimit(size: string, limit: number, name: keyof BusLimits): TrunklineError {
  return new TrunklineError('MESSAGE_TOO_LARGE', `${size}, over the limit of ${limit} (limits.${name})`);
}
