import { type Link, type LinkEvents, concatBytes, invariant } from '@trunkline/kernel';
import type { SimMachine } from './sim-machine.js';

/** The network as a link sees it. */
export interface Wires {
  /** Calls `run` after one network latency. */
  cross(label: string, run: () => void): void;
  /** Whether traffic from one machine to the other is currently blocked. */
  isBlocked(from: SimMachine, to: SimMachine): boolean;
  /** Calls `run` when a blocked route may have opened. */
  whenPassable(run: () => void): void;
  /** How many of the pending bytes arrive in the next chunk. */
  piece(bytes: number): number;
}

const NO_EVENTS: LinkEvents = { data() {}, drained() {}, closed() {} };

/**
 * One end of a simulated connection. Its bytes arrive in order, delayed and in chunks that the network chooses. While
 * the route is blocked they wait, as TCP would retransmit them.
 */
export class SimEnd implements Link {
  #peer: SimEnd | undefined;
  #events: LinkEvents = NO_EVENTS;
  #outgoing: Uint8Array[] = [];
  #outgoingBytes = 0;
  #isCrossing = false;
  #isPaused = false;
  #isEnding = false;
  #isClosed = false;

  constructor(
    readonly remote: string,
    readonly machine: SimMachine,
    private readonly life: number,
    private readonly wires: Wires,
  ) {}

  join(peer: SimEnd): void {
    this.#peer = peer;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Whether the process that owns this end is still running. */
  get isAlive(): boolean {
    return this.machine.life === this.life;
  }

  open(events: LinkEvents): void {
    invariant(this.#events === NO_EVENTS, 'a link is opened once');
    this.#events = events;
    this.peer.cross();
  }

  get pendingBytes(): number {
    return this.#outgoingBytes;
  }

  write(chunks: readonly Uint8Array[]): void {
    if (this.#isClosed || this.#isEnding) return;
    for (const chunk of chunks) {
      this.#outgoing.push(chunk);
      this.#outgoingBytes += chunk.byteLength;
    }
    this.cross();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.peer.cross();
  }

  end(): void {
    if (this.#isClosed || this.#isEnding) return;
    this.#isEnding = true;
    this.cross();
  }

  /** Drops the pending bytes. The peer sees the close once it is reachable. */
  destroy(): void {
    if (this.#isClosed || this.#isEnding) return;
    this.#isEnding = true;
    this.#drop();
    this.wires.cross('destroyed', () => this.close());
  }

  /** Breaks the connection. Each side sees the reset after its own delay. */
  cut(): void {
    this.#drop();
    this.#isEnding = true;
    this.wires.cross('cut', () => this.close(reset()));
  }

  /** Reports the close to this end's owner. No event follows it. */
  close(reason?: Error): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#drop();
    if (!this.peer.isClosed) this.peer.cross();
    if (!this.isAlive) return;
    if (reason === undefined) this.#events.closed();
    else this.#events.closed(reason);
  }

  /** Sends the next chunk, unless one is in flight. */
  cross(): void {
    if (this.#isCrossing) return;
    this.#isCrossing = true;
    this.wires.cross('bytes', () => {
      this.#isCrossing = false;
      this.#arrive();
    });
  }

  get peer(): SimEnd {
    invariant(this.#peer !== undefined, 'a link has two ends');
    return this.#peer;
  }

  #arrive(): void {
    const { peer, wires } = this;
    if (peer.#isClosed) return this.#onPeerClosed();
    if (wires.isBlocked(this.machine, peer.machine)) return wires.whenPassable(() => this.cross());
    if (!peer.isAlive) return this.#onPeerExited();
    if (!this.isAlive) return this.#onOwnerExited();
    if (this.#outgoingBytes > 0 && !peer.#isPaused && peer.#events !== NO_EVENTS && !peer.#isEnding) this.#deliver();
    if (this.#isEnding && this.#outgoingBytes === 0) {
      peer.close(this.#isClosed ? reset() : undefined);
      this.close();
    } else if (peer.#isEnding && this.#outgoingBytes > 0) this.#drop();
  }

  #deliver(): void {
    const count = this.wires.piece(this.#outgoingBytes);
    const all = this.#outgoing.length === 1 ? this.#outgoing[0]! : concatBytes(this.#outgoing);
    this.#outgoing = count === all.byteLength ? [] : [all.subarray(count)];
    this.#outgoingBytes -= count;
    this.peer.#events.data(all.slice(0, count));
    if (this.#outgoingBytes > 0) this.cross();
    else if (!this.#isClosed && this.isAlive) this.#events.drained();
  }

  /** The peer has closed. This end sees a reset once it is reachable. */
  #onPeerClosed(): void {
    if (this.#isClosed) return;
    if (this.wires.isBlocked(this.peer.machine, this.machine)) return this.wires.whenPassable(() => this.cross());
    this.close(reset());
  }

  /** The peer's process has exited. A running machine resets the connection; one without power does not respond. */
  #onPeerExited(): void {
    const { machine } = this.peer;
    if (!machine.isPowered) return this.wires.whenPassable(() => this.cross());
    // A machine that lost power sends no reset, so an idle connection stays half-open.
    if (this.#outgoingBytes > 0 || this.#isEnding || this.peer.diedLoudly) this.close(reset());
  }

  /** This end's process was killed, and its operating system resets the connection. */
  #onOwnerExited(): void {
    if (this.diedLoudly) this.peer.close(reset());
  }

  /** Whether the operating system outlived the process, and so could close its connections. */
  get diedLoudly(): boolean {
    return this.machine.diedLoudly(this.life);
  }

  #drop(): void {
    this.#outgoing = [];
    this.#outgoingBytes = 0;
  }
}

function reset(): Error {
  return Object.assign(new Error('ECONNRESET the other side ended the link'), { code: 'ECONNRESET' });
}
