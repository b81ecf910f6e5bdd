import type { Timer } from '@trunkline/kernel';
import type { Cluster } from '../cluster/cluster.js';

const timersByCluster = new WeakMap<Cluster, MemberTimers>();

/**
 * The wake-up times of a client's members, on one timer. A member moves its time twice for each heartbeat, which costs
 * much less here than replacing a timer of its own.
 */
export class MemberTimers {
  readonly #dueMs = new Map<() => void, number>();
  #timer: Timer | undefined;
  /** No member is due earlier. It may be too early, so that postponing a member costs no search. */
  #timerDueMs = Infinity;

  private constructor(private readonly cluster: Cluster) {}

  static of(cluster: Cluster): MemberTimers {
    const timers = timersByCluster.get(cluster) ?? new MemberTimers(cluster);
    timersByCluster.set(cluster, timers);
    return timers;
  }

  /** Calls `wake` once at `dueMs`, instead of at any time that was set before. Infinity cancels the call. */
  set(wake: () => void, dueMs: number): void {
    if (dueMs === Infinity) this.#dueMs.delete(wake);
    else this.#dueMs.set(wake, dueMs);
    if (dueMs < this.#timerDueMs || this.#dueMs.size === 0) this.#schedule(dueMs);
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
      for (const wake of Array.from(this.#dueMs.keys())) {
        if ((this.#dueMs.get(wake) ?? Infinity) > nowMs) continue;
        this.#dueMs.delete(wake);
        wake();
      }
    } finally {
      this.#schedule(Math.min(...this.#dueMs.values()));
    }
  }
}
