import { InFlightMap, stringHash } from '@trunkline/kernel';
import type { CallPeer } from './call-peer.js';
import type { ResponderState } from './frames.js';

/**
 * A request that occupies a responder's slot until the responder ends it, even if its caller has given up long before.
 */
export interface HeldRequest {
  /**
   * When the request was delivered. Undefined if an earlier router delivered it, or it arrived on an earlier
   * connection.
   */
  readonly startedMs: number | undefined;
  /**
   * Identifies the parent, if the request runs in its parent's slot. The parent is the request whose handler sent this
   * one.
   */
  readonly lender: string | undefined;
}

/** A router's view of one responder. */
export class AttachedResponder {
  slots = 0;
  state: ResponderState = 'active';
  /** Whether the host has received nothing from the responder for a while. See `CallRouter.setSilent`. */
  isSilent = false;
  /** Set while the responder is disconnected, to the time at which the router removes it unless it has reattached. */
  goneAtMs: number | undefined;
  readonly held = new InFlightMap<string, HeldRequest>();
  /**
   * How many requests in `held` were sent by a handler of the same call, and run in that handler's slot. They do not
   * count against `slots`.
   */
  borrowing = 0;
  readonly hash: number;

  constructor(public peer: CallPeer) {
    this.hash = stringHash(peer.id);
  }

  get usedSlots(): number {
    return this.held.size - this.borrowing;
  }

  get isServing(): boolean {
    return this.state === 'active' && this.goneAtMs === undefined && !this.isSilent;
  }

  get hasFreeSlot(): boolean {
    return this.isServing && this.usedSlots < this.slots && this.peer.isBackedUp !== true;
  }
}

/** The responders of one call, and the choice among them. */
export class Responders {
  readonly #byId = new Map<string, AttachedResponder>();
  #all: AttachedResponder[] = [];
  #rotation = 0;

  get all(): readonly AttachedResponder[] {
    return this.#all;
  }

  get isAnyPresent(): boolean {
    return this.#all.some(({ state }) => state !== 'leaving');
  }

  get servingSlots(): number {
    return this.#all.reduce((sum, each) => sum + (each.isServing ? each.slots : 0), 0);
  }

  withId(id: string): AttachedResponder | undefined {
    return this.#byId.get(id);
  }

  /** The responder that is attached on this connection. */
  of(peer: CallPeer): AttachedResponder | undefined {
    const responder = this.#byId.get(peer.id);
    return responder?.peer === peer && responder.goneAtMs === undefined ? responder : undefined;
  }

  add(peer: CallPeer): AttachedResponder {
    const responder = new AttachedResponder(peer);
    this.#byId.set(peer.id, responder);
    this.#all = [...this.#all, responder];
    return responder;
  }

  remove(responder: AttachedResponder): void {
    this.#byId.delete(responder.peer.id);
    this.#all = this.#all.filter((each) => each !== responder);
  }

  /**
   * Of the responders with a free slot, returns the one with the fewest running requests, so that a frozen process
   * stops being chosen. Ties are broken round-robin.
   */
  leastBusy(): AttachedResponder | undefined {
    const all = this.#all;
    let best: AttachedResponder | undefined;
    let bestAt = 0;
    for (let step = 1; step <= all.length; step++) {
      const at = (this.#rotation + step) % all.length;
      const each = all[at]!;
      if (!each.hasFreeSlot || (best !== undefined && each.held.size >= best.held.size)) continue;
      best = each;
      bestAt = at;
    }
    if (best !== undefined) this.#rotation = bestAt;
    return best;
  }

  /**
   * Chooses the responder for a key by rendezvous hashing. Every router chooses the same one, and adding or removing a
   * responder moves only that responder's keys.
   */
  ownerOf(key: Uint8Array): AttachedResponder | undefined {
    const hash = keyHash(key);
    let best: AttachedResponder | undefined;
    let bestScore = -1;
    for (const each of this.#all) {
      const score = mix(hash ^ each.hash);
      if (each.state === 'leaving' || each.isSilent || score <= bestScore) continue;
      best = each;
      bestScore = score;
    }
    return best;
  }
}

/** The unsigned 32-bit hash of a key, from which the key's owner is chosen. */
export function keyHash(key: Uint8Array): number {
  let hash = 0;
  for (const byte of key) hash = mix(hash + byte + 1);
  return hash;
}

/** Spreads every bit of a 32-bit integer over an unsigned result. */
function mix(value: number): number {
  let bits = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
  return (bits ^ (bits >>> 16)) >>> 0;
}
