import { type Link, type LinkEvents, concatBytes, invariant } from '@trunkline/kernel';
import type { SimMachine } from './sim-machine.js';

/** The directions in which the packets of a connection are lost. */
export type Dropped = 'nothing' | 'to-server' | 'to-client' | 'both';

/** The network as a link sees it. */
export interface Wires {
  /** Calls `run` after one network latency. */
  cross(label: string, run: () => void): void;
  /** Whether traffic from one machine to the other is currently blocked. */
  isBlocked(from: SimMachine, to: SimMachine): boolean;
  /** Which packets of a connection to a server's port are currently lost. */
  isDropped(client: SimMachine, server: SimMachine, port: number): Dropped;
  /** Calls `run` after the retransmission timeout, which doubles with each attempt from 0. */
  retransmit(attempt: number, run: () => void): void;
  /** Calls `run` when a blocked route may have opened. */
  whenPassable(run: () => void): void;
  /** How many of the pending bytes arrive in the next chunk. */
  piece(bytes: number): number;
}

const NO_EVENTS: LinkEvents = { data() {}, drained() {}, closed() {} };

/**
 * One end of a simulated connection. Its bytes arrive in order, delayed and in chunks that the network chooses. While
 * the route is blocked they wait, as TCP would retransmit them.
 *
 * While packets are dropped, the bytes wait for a retransmission. If only the acknowledgements are dropped, one flight
 * of bytes still arrives. Bytes that wait for a retransmission belong to the operating system, so they arrive even if
 * the connection has been closed meanwhile.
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
  /** The retransmissions since the last acknowledgement. */
  #retransmissions = 0;
  #isUnacknowledged = false;
  /** Closed by its owner, while the operating system still retransmits. */
  #isOrphan = false;

  constructor(
    readonly remote: string,
    readonly machine: SimMachine,
    private readonly life: number,
    private readonly wires: Wires,
    /** The server's port, on the client's end only. */
    private readonly serverPort?: number,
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

  /** Drops the pending bytes, unless they wait for a retransmission. The peer sees the close once it is reachable. */
  destroy(): void {
    if (this.#isClosed || this.#isEnding) return;
    this.#isEnding = true;
    this.#isOrphan = this.#retransmissions > 0 && this.#outgoingBytes > 0;
    if (!this.#isOrphan) this.#drop();
    this.wires.cross('destroyed', () => this.close());
  }

  reset(): void {
    this.destroy();
    if (!this.machine.canReset || !this.#isOrphan) return;
    this.#isOrphan = false;
    this.#drop();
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
    if (!this.#isOrphan) this.#drop();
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
    // An idle end learns of an orphan's close only after its bytes.
    if (peer.#isOrphan && peer.#outgoingBytes > 0 && this.#outgoingBytes === 0 && !this.#isEnding) return;
    if (this.#awaitsRetransmission()) return;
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

  /** Whether nothing can arrive now because of dropped packets. The next attempt is then scheduled. */
  #awaitsRetransmission(): boolean {
    const { peer, wires, serverPort } = this;
    const dropped =
      serverPort === undefined
        ? wires.isDropped(peer.machine, this.machine, peer.serverPort ?? 0)
        : wires.isDropped(this.machine, peer.machine, serverPort);
    if (dropped === 'nothing') {
      this.#retransmissions = 0;
      this.#isUnacknowledged = false;
      return false;
    }
    if (this.#isClosed && peer.#isClosed) return true;
    if (this.#outgoingBytes === 0 && !this.#isEnding && !this.#isClosed && this.isAlive && !peer.#isClosed) return true;
    if (dropped === (serverPort === undefined ? 'to-server' : 'to-client') && !this.#isUnacknowledged) {
      this.#isUnacknowledged = true;
      if (this.#outgoingBytes > 0 && !peer.#isClosed) return false;
    }
    this.#isCrossing = true;
    wires.retransmit(this.#retransmissions++, () => {
      this.#isCrossing = false;
      this.#arrive();
    });
    return true;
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
