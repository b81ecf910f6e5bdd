import { positionOf } from '../../../core/messages/log-position.js';
import type { Message } from '../../../core/messages/message.js';

interface Request {
  readonly position: string;
  readonly count: number;
  readonly grant: () => void;
}

/**
 * Reserves space in a batch handler's free slots for the messages that are about to take a rate's permit. The engine
 * delivers a full batch for each free slot, but a message that runs alone uses a whole slot. The others would then wait
 * for a slot with their permits, and start together with the messages of a later window.
 */
export class SlotReservations {
  /** By the position of the message, because an interceptor may pass on a copy of it. */
  readonly #counts = new Map<string, number>();
  readonly #waiting: Request[] = [];
  #reserved = 0;

  /** `capacity` is the number of messages that fit into the free slots. */
  constructor(private readonly capacity: () => number) {}

  get hasWaiters(): boolean {
    return this.#waiting.length > 0;
  }

  /** The number of messages that have space. While others wait, no further message can join their batches. */
  get holders(): number {
    return this.#counts.size;
  }

  /** Reserves the space of `count` messages. Returns a promise if the message must wait for that. */
  reserve(message: Message, count: number): Promise<void> | undefined {
    const position = positionOf(message);
    if (!this.hasWaiters && this.#take(position, count)) return undefined;
    return new Promise((grant) => this.#waiting.push({ position, count, grant }));
  }

  /** Frees a message's space, if it has any. */
  release(message: Message): void {
    if (this.#reserved > 0) this.#set(positionOf(message), 0);
  }

  /** Grants the waiting requests that fit, in their order. */
  grantWaiting(): void {
    while (this.#waiting[0] && this.#take(this.#waiting[0].position, this.#waiting[0].count))
      this.#waiting.shift()!.grant();
  }

  #take(position: string, count: number): boolean {
    const fits = this.#reserved + count <= this.capacity();
    if (fits) this.#set(position, count);
    return fits;
  }

  #set(position: string, count: number): void {
    this.#reserved += count - (this.#counts.get(position) ?? 0);
    if (count === 0) this.#counts.delete(position);
    else this.#counts.set(position, count);
  }
}
