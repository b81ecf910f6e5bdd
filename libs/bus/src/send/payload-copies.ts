import {
  type ClaimCheck,
  type ClaimTicket,
  addTicket,
  keepsJobPayloads,
  storePayload,
  ticketOf,
} from '../core/claims.js';
import type { BusContext } from '../core/context.js';
import { TrunklineError } from '../core/error.js';
import type { OneWayContract, PreparedMessage } from './message-builder.js';

/** A payload of the claim store, for keeping beside its unsent message. */
export interface PayloadCopy {
  readonly bytes: Uint8Array;
  /** The queue whose workers remove the stored payload, if any. */
  readonly queue?: string | undefined;
}

/** Lets a prepared message wait for longer than the claim store keeps its payload. */
export class PayloadCopies {
  constructor(private readonly deps: Pick<BusContext, 'claims' | 'engine'>) {}

  /** Undefined if the payload is in the message itself. */
  async create({ kind, name }: OneWayContract, { message }: PreparedMessage): Promise<PayloadCopy | undefined> {
    const { claims } = this.deps;
    const ticket = ticketOf(message.headers, name);
    if (claims === undefined || ticket === undefined) return undefined;
    return {
      bytes: await claims.get(ticket),
      queue: kind === 'queue' && keepsJobPayloads(this.deps) ? name : undefined,
    };
  }

  /** Stores the payload again if that is due, and resolves with the message and its new ticket. Otherwise undefined. */
  async renew(
    { message, dueAtMs }: PreparedMessage,
    { bytes, queue }: PayloadCopy,
  ): Promise<PreparedMessage['message'] | undefined> {
    const { claims } = this.deps;
    const ticket = ticketOf(message.headers, message.channel);
    if (claims === undefined || ticket === undefined) return undefined;
    const owner = { dueAtMs, queue };
    if (!(claims.needsRenewal?.(ticket, owner) ?? (await isLost(claims, ticket)))) return undefined;
    const headers = new Map(message.headers);
    addTicket(headers, await storePayload(claims, bytes, owner));
    return { ...message, headers };
  }
}

async function isLost(claims: ClaimCheck, ticket: ClaimTicket): Promise<boolean> {
  try {
    await claims.get(ticket);
    return false;
  } catch (reason) {
    const { code } = TrunklineError.from(reason, 'STORE_UNAVAILABLE');
    if (code === 'STORE_UNAVAILABLE') throw reason;
    return code === 'PAYLOAD_LOST';
  }
}
