import type { Timer } from '@trunkline/kernel';
import type { BusContext } from '../core/context.js';
import { RESPONDERS } from '../core/contract.js';
import { TrunklineError } from '../core/error.js';

/** How often the calls with waiting requests are checked. */
const POLL_MS = 500;

/** A request that has had no response yet. */
export interface AwaitingResponse {
  /** The call's name. */
  readonly call: string;
  /** On the monotonic clock. */
  readonly startedMs: number;
  readonly isBroadcast: boolean;
}

export type MonitorDependencies = Pick<BusContext, 'engine' | 'clock' | 'limits'>;

/**
 * Fails requests to a call that has no responders after `responderAbsenceMs`, instead of letting them time out. It
 * needs an engine that counts group members. Unless the limit is 0, it adds no work for a request that completes within
 * 500 ms.
 */
export class ResponderMonitor<Pending extends AwaitingResponse> {
  #timer: Timer | undefined;
  /** The monotonic time since which each call has had no responders. */
  readonly #absentSinceMs = new Map<string, number>();
  /** Calls for which an immediate check is in flight. */
  readonly #checking = new Set<string>();

  constructor(
    private readonly deps: MonitorDependencies,
    /** The waiting requests, oldest first. */
    readonly pending: () => Iterable<Pending>,
    readonly abandon: (pending: Pending, error: TrunklineError) => void,
  ) {}

  /** Call it when a request to `call` starts waiting. */
  watch(call: string): void {
    const { engine, limits } = this.deps;
    if (!engine.capabilities.members) return;
    if (limits.responderAbsenceMs === 0) void this.#checkNow(call);
    this.#timer ??= this.deps.clock.after(POLL_MS, () => void this.#poll());
  }

  close(): void {
    this.#timer?.cancel();
  }

  async #poll(): Promise<void> {
    const { clock } = this.deps;
    const cutoffMs = clock.monotonicMs() - POLL_MS;
    const calls = new Set<string>();
    // Requests are ordered oldest first. The responders of a broadcast call are in no group, so they cannot be counted.
    for (const { call, startedMs, isBroadcast } of this.pending()) {
      if (startedMs > cutoffMs) break;
      if (!isBroadcast) calls.add(call);
    }
    for (const call of this.#absentSinceMs.keys()) if (!calls.has(call)) this.#absentSinceMs.delete(call);
    await Promise.all(
      [...calls].map(async (call) => {
        if (await this.#isEmpty(call)) this.#recordAbsence(call, cutoffMs);
        else this.#absentSinceMs.delete(call);
      }),
    );
    this.#timer = undefined;
    for (const { call } of this.pending()) return this.watch(call);
  }

  /** For engines whose member count is accurate immediately. */
  async #checkNow(call: string): Promise<void> {
    if (this.#checking.has(call)) return;
    this.#checking.add(call);
    const isEmpty = await this.#isEmpty(call);
    this.#checking.delete(call);
    if (isEmpty) this.#failRequests(call, Infinity);
  }

  async #isEmpty(call: string): Promise<boolean> {
    // A failed lookup does not prove that the group is empty.
    const members = await this.deps.engine.capabilities
      .members!.count(call, `${call}.${RESPONDERS}`)
      .catch(() => undefined);
    return members === 0;
  }

  #recordAbsence(call: string, cutoffMs: number): void {
    const nowMs = this.deps.clock.monotonicMs();
    const sinceMs = this.#absentSinceMs.get(call) ?? nowMs;
    this.#absentSinceMs.set(call, sinceMs);
    if (nowMs - sinceMs < this.deps.limits.responderAbsenceMs - POLL_MS) return;
    this.#failRequests(call, cutoffMs);
  }

  /** Fails the requests to `call` that started at or before `untilMs`. */
  #failRequests(call: string, untilMs: number): void {
    for (const pending of this.pending()) {
      if (pending.call !== call || pending.isBroadcast || pending.startedMs > untilMs) continue;
      this.abandon(
        pending,
        new TrunklineError(
          'NO_RESPONDER',
          `${call}: no responder is running; start a service that responds to this call`,
        ),
      );
    }
  }
}
