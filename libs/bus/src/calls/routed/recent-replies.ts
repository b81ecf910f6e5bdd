import { type Clock, Deque, InFlightMap, type Timer } from '@trunkline/kernel';

const REPLIES_MAX = 10_000;
const BYTES_MAX = 64 * 1024 * 1024;
/** Replies stay for one to two of these periods, which covers a restart of the server. */
const PERIOD_MS = 30_000;

export interface RecentReply {
  readonly call: string;
  readonly id: string;
  readonly owner: string;
  readonly body: Uint8Array | null;
}

/** The latest replies of a process. If one is lost with a connection or a router, its request need not run again. */
export class RecentReplies {
  readonly #byId = new InFlightMap<string, RecentReply>();
  readonly #oldestFirst = new Deque<RecentReply>();
  #bytes = 0;
  /** How many of the oldest replies the timer drops. */
  #stale = 0;
  #timer: Timer | undefined;

  constructor(private readonly clock: Clock) {}

  add(reply: RecentReply): void {
    this.#byId.set(reply.id, reply);
    this.#oldestFirst.push(reply);
    this.#bytes += reply.body?.byteLength ?? 0;
    while (this.#oldestFirst.length > REPLIES_MAX || this.#bytes > BYTES_MAX) this.#dropOldest();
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

  #dropOldest(): void {
    const { id, body } = this.#oldestFirst.shift()!;
    this.#byId.delete(id);
    this.#bytes -= body?.byteLength ?? 0;
    this.#stale = Math.max(0, this.#stale - 1);
  }
}
