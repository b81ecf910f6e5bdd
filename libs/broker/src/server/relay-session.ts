import { ApiError, type Clock, type Link } from '@trunkline/kernel';
import { FRAME_SIZE_BYTES } from '@trunkline/kafka-protocol';
import type { RelayLink } from '../peers/relay-link.js';
import type { MemoryBudget } from './memory-budget.js';
import type { RelayControls, RelayedClient } from './request-context.js';

/** No further request is forwarded while this much is unsent. */
const UNSENT_BYTES_MAX = 64 * 1024;

export interface RelayHost {
  readonly budget: MemoryBudget;
  readonly clock: Clock;
  /** Whether the process has a file descriptor for one more socket. */
  readonly hasSpareSocket: boolean;
}

/** What a relay needs of its connection. */
export interface RelayConnection {
  isOpen(): boolean;
  /** Writes bytes to the client. Returns false if no more may be written until it has read them. */
  write(bytes: Uint8Array): boolean;
  /** Forwarding may continue. */
  resume(): void;
  end(): void;
  /** Throws an ApiError if the client's host may not have another connection. */
  assume(client: RelayedClient): void;
}

/**
 * The relay state of one connection. It either forwards a client's frames to another broker, or serves a client whose
 * frames another broker forwards. It never does both, so a relay has one hop.
 */
export class RelaySession implements RelayControls {
  /** The size of the forwarded frames that the other broker has not taken. They stay charged to the request budget. */
  unsentBytes = 0;
  unsentSinceMs: number | undefined;
  /** Whether the connection is either end of a relay. */
  isActive = false;
  #upstream: Link | undefined;
  readonly #acceptedMs: number;

  constructor(
    private readonly host: RelayHost,
    private readonly connection: RelayConnection,
  ) {
    this.#acceptedMs = host.clock.monotonicMs();
  }

  get ageMs(): number {
    return this.host.clock.monotonicMs() - this.#acceptedMs;
  }

  get hasSpareSocket(): boolean {
    return this.host.hasSpareSocket;
  }

  get isForwarding(): boolean {
    return this.#upstream !== undefined;
  }

  get hasCapacity(): boolean {
    return this.unsentBytes < UNSENT_BYTES_MAX;
  }

  forwardTo(link: RelayLink): void {
    const { connection } = this;
    if (connection.isOpen()) {
      this.#upstream = link.handOver({
        data: (bytes) => {
          if (!connection.write(bytes)) this.#upstream?.pause();
        },
        drained: () => {
          this.#release();
          connection.resume();
        },
        closed: () => connection.end(),
      });
    }
    this.isActive = this.isForwarding;
    if (this.isActive) return;
    link.close();
    throw new ApiError('BROKER_NOT_AVAILABLE', 'the connection closed while the relay was opening');
  }

  assume(client: RelayedClient): void {
    this.connection.assume(client);
    this.isActive = true;
  }

  forward(frame: Uint8Array): void {
    const upstream = this.#upstream!;
    const size = new Uint8Array(FRAME_SIZE_BYTES);
    new DataView(size.buffer).setInt32(0, frame.byteLength);
    this.unsentBytes += frame.byteLength;
    this.unsentSinceMs ??= this.host.clock.monotonicMs();
    upstream.write([size, frame]);
    if (upstream.pendingBytes === 0) this.#release();
  }

  /** Call when the client has read everything. */
  drained(): void {
    this.#upstream?.resume();
  }

  close(): void {
    this.#upstream?.destroy();
    this.#release();
  }

  #release(): void {
    const bytes = this.unsentBytes;
    this.unsentBytes = 0;
    this.unsentSinceMs = undefined;
    if (bytes > 0) this.host.budget.give(bytes);
  }
}
