import type { Timer } from '@trunkline/kernel';
import type { Cluster } from '../cluster/cluster.js';

const timersByCluster = new WeakMap<Cluster, MemberTimers>();

export interface TimedMember {
  /** On the monotonic clock, or Infinity. It may become later at any time, and earlier only with a call of `update`. */
  wakeAtMs(): number;
  wake(): void;
}

/**
 * Wakes a client's members, with one timer. A shared heartbeat postpones all of them without telling it, so a stable
 * set costs one early wake-up for each session, whatever its size.
 */
export class MemberTimers {
  readonly #members = new Set<TimedMember>();
  #timer: Timer | undefined;
  /** No member is due earlier. It may be too early, so that postponing a member costs no search. */
  #timerDueMs = Infinity;

  private constructor(private readonly cluster: Cluster) {}

  static of(cluster: Cluster): MemberTimers {
    return timersByCluster.getOrInsertComputed(cluster, () => new MemberTimers(cluster));
  }

  /** Wakes the member once, when its time is reached. */
  update(member: TimedMember): void {
    const dueMs = member.wakeAtMs();
    if (dueMs === Infinity) this.#members.delete(member);
    else this.#members.add(member);
    if (dueMs < this.#timerDueMs || this.#members.size === 0) this.#schedule(dueMs);
  }

  #schedule(dueMs: number): void {
    this.#timer?.cancel();
    this.#timerDueMs = dueMs;
    if (dueMs === Infinity) return;
    // Node rounds a delay down, and a timer that fires early would have to be set again.
    const delayMs = Math.max(0, Math.ceil(dueMs - this.cluster.ports.clock.monotonicMs()));
    this.#timer = this.cluster.after(delayMs, () => this.#wakeDue());
  }

  #wakeDue(): void {
    const nowMs = this.cluster.ports.clock.monotonicMs();
    try {
      // This iterates over a copy, because a member that is woken sets its time again, and may postpone the others.
      for (const member of Array.from(this.#members)) {
        if (member.wakeAtMs() <= nowMs && this.#members.delete(member)) member.wake();
      }
    } finally {
      this.#schedule(Math.min(...Array.from(this.#members, (member) => member.wakeAtMs())));
    }
  }
}
