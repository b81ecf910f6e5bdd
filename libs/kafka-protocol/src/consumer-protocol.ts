import { concatBytes } from '@trunkline/kernel';
import { type Message, sharedWriter } from './api.js';
import { READ_LIMITS, type ReadLimits, Reader } from './codec/reader.js';
import { ConsumerProtocolAssignment, ConsumerProtocolSubscription } from './messages/group-blobs.js';
import type { AnyType, Decoded, Encodable } from './schema.js';

/**
 * Decodes a member's JoinGroup subscription. A newer version is read as the newest known one and the rest is ignored,
 * because versions only append fields. Throws MALFORMED.
 */
export function decodeSubscription(bytes: Uint8Array, limits?: ReadLimits): ConsumerProtocolSubscription {
  return decode(ConsumerProtocolSubscription, bytes, limits);
}

/** Decodes a member's SyncGroup assignment, treating newer versions as {@link decodeSubscription} does. */
export function decodeAssignment(bytes: Uint8Array, limits?: ReadLimits): ConsumerProtocolAssignment {
  return decode(ConsumerProtocolAssignment, bytes, limits);
}

/** Encodes a subscription with its int16 version prefix. */
export function encodeSubscription(
  version: number,
  subscription: Encodable<typeof ConsumerProtocolSubscription>,
): Uint8Array {
  return encode(ConsumerProtocolSubscription, version, subscription);
}

/** Encodes an assignment with its int16 version prefix. */
export function encodeAssignment(
  version: number,
  assignment: Encodable<typeof ConsumerProtocolAssignment>,
): Uint8Array {
  return encode(ConsumerProtocolAssignment, version, assignment);
}

function decode<T extends AnyType>(
  message: Message<T>,
  bytes: Uint8Array,
  limits: ReadLimits = READ_LIMITS,
): Decoded<T> {
  const reader = new Reader(bytes, message.name, limits);
  const version = reader.int16();
  if (version < message.versions[0]) throw reader.refuse(`invalid version ${version}`);
  return message.read(reader, Math.min(version, message.versions[1]));
}

function encode<T extends AnyType>(message: Message<T>, version: number, value: Encodable<T>): Uint8Array {
  sharedWriter.begin();
  sharedWriter.int16(version);
  message.write(sharedWriter, version, value);
  return concatBytes(sharedWriter.finish());
}
