import { type Timer, alignedClock } from '@trunkline/kernel';
import { GROUP_HEARTBEAT_MEMBERS_MAX } from '@trunkline/kafka-protocol';
import type { Cluster } from '../../cluster/cluster.js';
import {
  type HeartbeatResults,
  type IndexedHeartbeat,
  type MemberHeartbeat,
  errorCodeAt,
} from './heartbeat-results.js';

/** A heartbeat that the coordinator has accepted, and its member's part in each repetition. Times are monotonic. */
export interface RepeatedHeartbeat {
  readonly heartbeat: MemberHeartbeat;
  /** It is about to be sent again. Returns false if it is outdated. */
  mayRepeat(nowMs: number): boolean;
  accepted(nowMs: number): void;
}

interface Entry {
  readonly member: RepeatedHeartbeat;
  readonly resolve: (errorCode: number | undefined) => void;
  readonly reject: (reason: unknown) => void;
}

/**
 * Repeats accepted heartbeats to one coordinator, with one timer and one request for all of them. A member has no timer,
 * promise or state transition of its own until its result changes.
 */
export class HeartbeatRepeater {
  readonly #entries = new Set<Entry>();
  /** The entries and their heartbeats, for as long as the set is unchanged. */
  #request: { readonly entries: readonly Entry[]; readonly heartbeats: IndexedHeartbeat[] } | undefined;
  /** It stays set while the request is in flight. */
  #timer: Timer | undefined;

  constructor(
    private readonly cluster: Cluster,
    readonly intervalMs: number,
    /** Gets the same array while the set is unchanged. May resolve with undefined if all have succeeded. */
    private readonly send: (heartbeats: IndexedHeartbeat[]) => Promise<HeartbeatResults | undefined>,
  ) {}

  get isFull(): boolean {
    return this.#entries.size === GROUP_HEARTBEAT_MEMBERS_MAX;
  }

  /**
   * Resolves with the first error code, or with undefined when the member must send its next heartbeat itself. Rejects
   * like `Cluster.request`.
   */
  repeat(member: RepeatedHeartbeat): Promise<number | undefined> {
    return new Promise((resolve, reject) => {
      this.#entries.add({ member, resolve, reject });
      this.#request = undefined;
      this.#schedule();
    });
  }

  /** Returns every heartbeat to its member. */
  close(): void {
    this.#timer?.cancel();
    for (const entry of this.#entries) this.#take(entry).resolve(undefined);
  }

  #schedule(): void {
    this.#timer ??= alignedClock(this.cluster.ports.clock).after(this.intervalMs, () => void this.#beat());
  }

  async #beat(): Promise<void> {
    const { clock } = this.cluster.ports;
    const sentMs = clock.monotonicMs();
    this.#entries.forEach((entry) => {
      if (!entry.member.mayRepeat(sentMs)) this.#take(entry).resolve(undefined);
    });
    this.#request ??= {
      entries: [...this.#entries],
      heartbeats: Array.from(this.#entries, ({ member }, index) => ({ index, ...member.heartbeat })),
    };
    const { entries, heartbeats } = this.#request;
    try {
      const results = entries.length === 0 ? [] : await this.send(heartbeats);
      const nowMs = clock.monotonicMs();
      entries.forEach((entry, index) => {
        const errorCode = results === undefined ? 0 : errorCodeAt(results, index);
        if (errorCode !== 0) this.#take(entry).resolve(errorCode);
        else if (this.#entries.has(entry)) entry.member.accepted(nowMs);
      });
    } catch (reason) {
      for (const entry of this.#entries) this.#take(entry).reject(reason);
    }
    this.#timer = undefined;
    if (this.#entries.size > 0) this.#schedule();
  }

  #take(entry: Entry): Entry {
    this.#entries.delete(entry);
    this.#request = undefined;
    return entry;
  }
}
