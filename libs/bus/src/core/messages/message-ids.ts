import { utf8 } from '@trunkline/kernel';
import type { Delivery } from '../engine.js';
import { HEADER, idHeader } from './headers.js';

/** The part of a received message that identifies it. */
export type Identified = Pick<Delivery, 'channel' | 'partition' | 'offset' | 'headers'>;

/** The bytes of `message.id`. A header that is empty or too long is ignored. */
export function idOf(message: Identified): Uint8Array {
  const { headers } = message;
  return (
    idHeader(headers, HEADER.ceId) ??
    idHeader(headers, HEADER.correlationId) ??
    utf8(`${message.channel}/${message.partition}/${message.offset}`)
  );
}

/** Whether a bus generated the id: a version 4 UUID in base64url, a dot and a counter. It is unique without its source. */
export function isBusId(id: string): boolean {
  return /^[\w-]{8}[Q-T][\w-]{12}[AQgw]\.\d+$/.test(id);
}

/** The bytes of `message.rootId`. */
export function rootIdOf(message: Identified): Uint8Array {
  return idHeader(message.headers, HEADER.rootId) ?? idOf(message);
}
