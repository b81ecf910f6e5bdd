import { MessageEncoder } from '@trunkline/call-router';
import { type Clock, Deque, InFlightMap, type Timer, utf8 } from '@trunkline/kernel';
import type { MessageHeaders } from '../../core/engine.js';
import { HEADER } from '../../core/messages/headers.js';
import { FRAME } from '../frames.js';

const REPLIES_MAX = 10_000;
const BYTES_MAX = 64 * 1024 * 1024;
/** A reply is kept for between one and two of these periods, which is long enough for a restart of the server. */
const PERIOD_MS = 30_000;

/**
 * The error reply that replaces a kept reply when the bodies exceed `BYTES_MAX`. If the caller asks for that reply
 * again, its request fails instead of running a second time.
 */
const DISCARDED = new MessageEncoder().encode({
  value: null,
  headers: new Map([
    [HEADER.frame, FRAME.error],
    [HEADER.errorCode, utf8('RESPONDER_LOST')],
    [HEADER.errorText, utf8('the request has run, but its reply is no longer kept')],
    [HEADER.discarded, utf8('true')],
  ]),
});

export function isDiscardedReply(headers: MessageHeaders): boolean {
  return headers.has(HEADER.discarded);
}

export interface RecentReply {
  readonly call: string;
  readonly id: string;
  readonly owner: string;
  body: Uint8Array | null;
}

/**
 * The replies that this process has sent recently. If a reply is lost with a connection or a router, it is sent again
 * from here, so that its request need not run again.
 */
export class RecentReplies {
  readonly #byId = new InFlightMap<string, RecentReply>();
  readonly #oldestFirst = new Deque<RecentReply>();
  /** The replies whose bodies have not been discarded, oldest first. */
  readonly #withBodies = new Deque<RecentReply>();
  #bytes = 0;
  /**
   * How many of the oldest replies were already here when the timer last fired. They are dropped when it fires next.
   */
  #stale = 0;
  #timer: Timer | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly onDiscarded?: (body: Uint8Array) => void,
  ) {}

  add(reply: RecentReply): void {
    this.#byId.set(reply.id, reply);
    this.#oldestFirst.push(reply);
    if (reply.body !== null) this.#withBodies.push(reply);
    this.#bytes += reply.body?.byteLength ?? 0;
    while (this.#oldestFirst.length > REPLIES_MAX) this.#dropOldest();
    while (this.#bytes > BYTES_MAX) this.#discardOldestBody();
    this.#timer ??= this.clock.after(PERIOD_MS, this.#expire);
  }

  find({ call, id, owner }: Omit<RecentReply, 'body'>): RecentReply | undefined {
    const reply = this.#byId.get(id);
    return reply?.call === call && reply.owner === owner ? reply : undefined;
  }

  close(): void {
    this.#timer?.cancel();
  }

  readonly #expire = (): void => {
    while (this.#stale > 0) this.#dropOldest();
    this.#stale = this.#oldestFirst.length;
    this.#timer = this.#stale === 0 ? undefined : this.clock.after(PERIOD_MS, this.#expire);
  };

  #discardOldestBody(): void {
    const reply = this.#withBodies.shift()!;
    this.#bytes -= reply.body!.byteLength;
    this.onDiscarded?.(reply.body!);
    reply.body = DISCARDED;
  }

  #dropOldest(): void {
    const reply = this.#oldestFirst.shift()!;
    this.#byId.delete(reply.id);
    if (this.#withBodies.peek() === reply) this.#discardOldestBody();
    this.#stale = Math.max(0, this.#stale - 1);
  }
}
