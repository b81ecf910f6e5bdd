import { leaseTimes } from '@trunkline/job-store';
import type { SubscriptionOptions } from '../core/engine.js';
import type { Stall, StallDetector } from './stall-detector.js';

/**
 * How long the server keeps the partitions of a member that is silent but connected. Undefined for a responder, whose
 * callers cannot wait that long.
 */
export function partitionLeaseMs(
  { leaseMs, isRequests }: SubscriptionOptions,
  defaultLeaseMs: number,
  sessionTimeoutMs: number,
): number | undefined {
  return isRequests === true ? undefined : leaseTimes(leaseMs ?? defaultLeaseMs, sessionTimeoutMs).leaseMs;
}

/**
 * Tracks whether a group member can rely on owning its partitions. After a stall or an outage only the server knows, so
 * the member keeps its state, and starts nothing until the server has responded.
 */
export class OwnershipGuard {
  #knownStall: Stall | undefined;
  #unconfirmedSinceMs: number | undefined;
  /** Whether no stall has followed the last `doubt`. */
  #isOnlyDoubted = false;
  #isSuspended = false;

  constructor(private readonly stalls: StallDetector) {
    this.#knownStall = stalls.latest();
  }

  /** Whether the server has been silent for so long that another member may have the partitions. */
  get isSuspended(): boolean {
    return this.#isSuspended;
  }

  mayStart(): boolean {
    this.#noteStall();
    return this.#unconfirmedSinceMs === undefined;
  }

  /**
   * Stops messages from starting until the server confirms the ownership, by accepting a request that was sent at
   * `nowMs` or later. If the process stalls meanwhile, only a request that was sent after the stall counts.
   */
  doubt(nowMs: number): void {
    this.#knownStall = this.stalls.latest();
    this.#isOnlyDoubted = true;
    this.#unconfirmedSinceMs = nowMs;
  }

  /** The server has accepted a request that was sent at `sentMs`. Returns true if that lets messages start again. */
  confirm(sentMs: number): boolean {
    this.#noteStall();
    if (this.#unconfirmedSinceMs === undefined || sentMs < this.#unconfirmedSinceMs) return false;
    this.#unconfirmedSinceMs = undefined;
    this.#isSuspended = false;
    return true;
  }

  /**
   * Call repeatedly while the session is overdue. Returns true once, when the running handlers must be aborted. A process
   * that has just woken up first gets time to reach the server.
   */
  suspend(): boolean {
    const { clock, timeoutMs } = this.stalls;
    if (this.#isSuspended || this.stalls.recentStallMs(timeoutMs / 2) !== undefined) return false;
    this.#isSuspended = true;
    this.#unconfirmedSinceMs = clock.monotonicMs();
    return true;
  }

  #noteStall(): void {
    const stall = this.stalls.latest();
    if (stall === this.#knownStall) return;
    this.#knownStall = stall;
    if (this.#isOnlyDoubted) this.#unconfirmedSinceMs = undefined;
    this.#isOnlyDoubted = false;
    // The first stall counts. Otherwise another handler that blocks in every tick would hold this one back indefinitely.
    this.#unconfirmedSinceMs ??= stall?.overdueMs;
  }
}
