import { TrunklineError } from '../errors/error.js';
import { eventKindIn } from '../messages/event-kind.js';
import { HEADER, headerNumber } from '../messages/headers.js';
import type { MessageHeaders } from '../port/messages.js';
import { type Codec, CodecUnavailable, acceptsAnyVersion } from './codec.js';
import type { Topic } from './contract-types.js';
import { eventKindsOf, isEventKind } from './event-kinds.js';

/** A message is newer than this process's contract. Like an outage, that makes the message wait. */
export class UnknownVersion extends CodecUnavailable {
  constructor(channel: string, version: number, known: number) {
    const cause = `a message has version ${version}, but the contract in this process ends at version ${known}`;
    super(`${channel}: ${cause}; deploy the contract with version ${version}`);
  }
}

/** The version of a message's payload. Undefined if its header is not a positive integer. */
export function messageVersion(headers: MessageHeaders): number | undefined {
  const header = headers.get(HEADER.version);
  return header === undefined || header.byteLength === 0 ? 1 : headerNumber(headers, HEADER.version) || undefined;
}

/** The codec that decodes a message to the newest shape of `codec`. Throws {@link UnknownVersion} or `DECODE_FAILED`. */
export function codecOfVersion<T>(codec: Codec<T, never>, headers: MessageHeaders, channel: string): Codec<T, never> {
  const version = messageVersion(headers);
  const newest = codec.version ?? 1;
  if (version === newest || acceptsAnyVersion(codec)) return codec;
  if (version === undefined)
    throw new TrunklineError('DECODE_FAILED', `${channel}: the header ${HEADER.version} must be a positive integer`);
  const earlier = codec.earlierVersions?.[version - 1];
  if (earlier === undefined) throw new UnknownVersion(channel, version, newest);
  return earlier as Codec<T, never>;
}

/** Throws {@link UnknownVersion} if a message is newer than `codec`. */
export function requireKnownVersion(codec: Codec<unknown, never>, headers: MessageHeaders, channel: string): void {
  const [version, newest] = [messageVersion(headers) ?? 1, codec.version ?? 1];
  if (version > newest) throw new UnknownVersion(channel, version, newest);
}

/**
 * The codec with which a handler or table of `topic` reads an event. Each kind numbers its own versions, so where
 * versions are in use, an event of a defined kind is read with that kind's codec instead of the topic's.
 */
export function codecOfEvent<T>(topic: Topic<T, never>, headers: MessageHeaders): Codec<T, never> {
  const { codec } = topic;
  const kinds = eventKindsOf(topic);
  if (kinds.size === 0 || isEventKind(topic) || acceptsAnyVersion(codec)) return codec;
  const own = kinds.get(eventKindIn(headers, topic) ?? '')?.codec as Codec<T, never> | undefined;
  return own !== undefined && (own.version ?? codec.version) !== undefined ? own : codec;
}
