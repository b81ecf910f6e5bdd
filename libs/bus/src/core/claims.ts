import { utf8 } from '@trunkline/kernel';
import type { MessageHeaders } from './engine.js';
import { TrunklineError } from './error.js';
import { HEADER, headerNumber } from './headers.js';
import { headerText } from './message.js';

/** What stands in a message instead of its payload. Untrusted on the way in. */
export interface ClaimTicket {
  /** The payload's name in the store. */
  readonly key: string;
  readonly bytes: number;
  /** SHA-256 of the payload, 64 hexadecimal digits. */
  readonly sha256: string;
}

/**
 * Keeps payloads that are too large for a log, outside of it: `claimCheck` of @trunkline/claims is one. Both methods reject
 * with `STORE_UNAVAILABLE` when the store cannot be reached: then the same may work later.
 */
export interface ClaimCheck {
  /** Payloads of more bytes go to the store. */
  readonly overBytes: number;
  /** Resolves once the store is answerable for the payload. */
  put(payload: Uint8Array): Promise<ClaimTicket>;
  /**
   * The payload as it was given. Rejects with `PAYLOAD_LOST` when it is not there any more, or is not the same, and with
   * `PAYLOAD_REMOVED` when that was on purpose.
   */
  get(ticket: ClaimTicket): Promise<Uint8Array>;
}

/** Puts a payload's ticket into the headers of its message. */
export function addTicket(headers: Map<string, Uint8Array>, { key, bytes, sha256 }: ClaimTicket): void {
  headers.set(HEADER.ceDataRef, utf8(key));
  headers.set(HEADER.claimBytes, utf8(String(bytes)));
  headers.set(HEADER.claimSha256, utf8(sha256));
}

/** The ticket of a message whose payload lies in a store; undefined for any other. Throws `DECODE_FAILED` for half of one. */
export function ticketOf(headers: MessageHeaders, channel: string): ClaimTicket | undefined {
  if (!headers.has(HEADER.claimSha256)) return undefined;
  const key = headerText(headers, HEADER.ceDataRef);
  const bytes = headerNumber(headers, HEADER.claimBytes);
  const sha256 = headerText(headers, HEADER.claimSha256);
  if (key !== undefined && bytes !== undefined && sha256 !== undefined && /^[0-9a-f]{64}$/.test(sha256)) {
    return { key, bytes, sha256 };
  }
  const names = `${HEADER.ceDataRef}, ${HEADER.claimBytes} and ${HEADER.claimSha256}`;
  throw new TrunklineError('DECODE_FAILED', `${channel}: ${names} name no payload in a store`);
}
