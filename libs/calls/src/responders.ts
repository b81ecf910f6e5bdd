import { InFlightMap, stringHash } from '@trunkline/kernel';
import type { CallPeer } from './call-peer.js';
import type { ResponderState } from './frames.js';

/** A request in a responder's slot. It stays until the responder ends it, even if its caller has long given up. */
export interface HeldRequest {
  /** Undefined if it started under an earlier router or connection. */
  readonly startedMs: number | undefined;
  /** Set if it runs in the slot of this parent. */
  readonly lender: string | undefined;
}

/** A router's view of one responder. */
export class AttachedResponder {
  slots = 0;
  state: ResponderState = 'active';
  /** Its host has not heard from it for a while. */
  isSilent = false;
  /** Set while it is disconnected: when it is removed. */
  goneAtMs: number | undefined;
  readonly held = new InFlightMap<string, HeldRequest>();
  /** How many of `held` run in a parent's slot. */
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

  /** The one with a free slot and the fewest running requests, so a frozen one stops being chosen. Equals rotate. */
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

  /** Rendezvous hashing: every router picks the same one, and a change of one responder moves only its own keys. */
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

/** The unsigned 32-bit hash by which a key finds its owner. */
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
