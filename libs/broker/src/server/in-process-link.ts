import { type Link, type LinkEvents, invariant } from '@trunkline/kernel';
import { BatchSlab } from '@trunkline/kafka-records';

/**
 * Runs a function soon, but not synchronously. `setImmediate` lets timers and sockets run first; a microtask does not.
 */
export type Defer = (run: () => void) => void;

/** The host that a client on an in-process link appears to come from. */
export const IN_PROCESS_HOST = 'in-process';

const NO_EVENTS: LinkEvents = { data() {}, drained() {}, closed() {} };

/**
 * One end of an in-process link. Bytes are copied on delivery, so the sender may reuse its memory after `drained`, and
 * the receiver may keep what it gets. Nothing is delivered to a paused receiver.
 */
class InProcessEnd implements Link {
  readonly remote: string;
  readonly #defer: Defer;
  /** The memory for copies. A separate allocation for each would cost more than the rest of a small delivery. */
  readonly #slab: BatchSlab;
  #peer: InProcessEnd | undefined;
  #events: LinkEvents = NO_EVENTS;
  #outgoing: Uint8Array[] = [];
  #outgoingBytes = 0;
  #flushWaits = false;
  #paused = false;
  #ending = false;
  #closed = false;

  constructor(remote: string, defer: Defer, slab: BatchSlab) {
    this.remote = remote;
    this.#defer = defer;
    this.#slab = slab;
  }

  join(peer: InProcessEnd): void {
    this.#peer = peer;
  }

  open(events: LinkEvents): void {
    invariant(this.#events === NO_EVENTS, 'a link is opened once');
    this.#events = events;
    this.#peer!.#flushSoon();
  }

  get pendingBytes(): number {
    return this.#outgoingBytes;
  }

  write(chunks: readonly Uint8Array[]): void {
    if (this.#closed || this.#ending) return;
    for (const chunk of chunks) {
      this.#outgoing.push(chunk);
      this.#outgoingBytes += chunk.byteLength;
    }
    this.#flushSoon();
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    if (!this.#paused) return;
    this.#paused = false;
    this.#peer!.#flushSoon();
  }

  end(): void {
    if (this.#closed || this.#ending) return;
    this.#ending = true;
    this.#flushSoon();
  }

  destroy(): void {
    this.#defer(() => this.#closeBoth(new Error('the other side destroyed the link')));
  }

  #flushSoon(): void {
    if (this.#flushWaits || this.#closed) return;
    this.#flushWaits = true;
    this.#defer(() => this.#flush());
  }

  #flush(): void {
    this.#flushWaits = false;
    const peer = this.#peer!;
    if (this.#closed || peer.#paused || peer.#events === NO_EVENTS) return;
    if (this.#outgoingBytes > 0) {
      const bytes = this.#takeOutgoing();
      peer.#events.data(bytes);
      if (!this.#closed && this.#outgoingBytes === 0) this.#events.drained();
    }
    // Like a socket without half-open support: ending one side closes both.
    if (this.#ending && this.#outgoingBytes === 0) this.#closeBoth();
  }

  #takeOutgoing(): Uint8Array {
    const bytes = this.#slab.take(this.#outgoingBytes);
    let at = 0;
    for (const chunk of this.#outgoing) {
      bytes.set(chunk, at);
      at += chunk.byteLength;
    }
    this.#outgoing = [];
    this.#outgoingBytes = 0;
    return bytes;
  }

  #closeBoth(reasonForPeer?: Error): void {
    this.#close();
    this.#peer!.#close(reasonForPeer);
  }

  #close(reason?: Error): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#outgoing = [];
    this.#outgoingBytes = 0;
    if (reason === undefined) this.#events.closed();
    else this.#events.closed(reason);
  }
}

/** Creates the two ends of a link. Bytes written to one end are delivered to the other asynchronously. */
export function inProcessLinks(
  firstName: string,
  secondName: string,
  defer: Defer = queueMicrotask,
): readonly [first: Link, second: Link] {
  const slab = new BatchSlab();
  const first = new InProcessEnd(secondName, defer, slab);
  const second = new InProcessEnd(firstName, defer, slab);
  first.join(second);
  second.join(first);
  return [first, second];
}
