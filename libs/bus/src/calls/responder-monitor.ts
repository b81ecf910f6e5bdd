import type { Timer } from '@trunkline/kernel';
import type { BusContext } from '../core/context.js';
import { RESPONDERS } from '../core/contract.js';
import { TrunklineError } from '../core/error.js';

/** How often requests that wait are looked at. */
const POLL_MS = 500;

/** A question that has had no answer yet. */
export interface AwaitingResponse {
  /** The call's name. */
  readonly call: string;
  /** Monotonic ms. */
  readonly startedMs: number;
  readonly isBroadcast: boolean;
}

export type MonitorDependencies = Pick<BusContext, 'engine' | 'clock' | 'limits'>;

/**
 * Ends requests that nobody can answer, where the engine tells who reads: after `responderAbsenceMs`, and not when their
 * time is over. Unless that is 0, it costs a request nothing that is answered within half a second.
 */
export class ResponderMonitor<Pending extends AwaitingResponse> {
  #timer: Timer | undefined;
  /** Since when calls have been without responders, monotonic ms. */
  readonly #absentSinceMs = new Map<string, number>();
  /** Calls that the engine is asked about at once. */
  readonly #checking = new Set<string>();

  constructor(
    private readonly deps: MonitorDependencies,
    /** The oldest first. */
    readonly pending: () => Iterable<Pending>,
    readonly abandon: (pending: Pending, error: TrunklineError) => void,
  ) {}

  /** There is a request to this call that waits. */
  watch(call: string): void {
    const { engine, limits } = this.deps;
    if (!engine.features.countsMembers) return;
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
    // The oldest come first; those of a call for everybody are in no group.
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

  /** For engines whose first answer is right. */
  async #checkNow(call: string): Promise<void> {
    if (this.#checking.has(call)) return;
    this.#checking.add(call);
    const isEmpty = await this.#isEmpty(call);
    this.#checking.delete(call);
    if (isEmpty) this.#failRequests(call, Infinity);
  }

  async #isEmpty(call: string): Promise<boolean> {
    // An engine that cannot be asked proves nothing.
    const members = await this.deps.engine.members(call, `${call}.${RESPONDERS}`).catch(() => undefined);
    return members === 0;
  }

  #recordAbsence(call: string, cutoffMs: number): void {
    const nowMs = this.deps.clock.monotonicMs();
    const sinceMs = this.#absentSinceMs.get(call) ?? nowMs;
    this.#absentSinceMs.set(call, sinceMs);
    if (nowMs - sinceMs < this.deps.limits.responderAbsenceMs - POLL_MS) return;
    this.#failRequests(call, cutoffMs);
  }

  /** Ends the requests to a call that were asked up to then. */
  #failRequests(call: string, untilMs: number): void {
    for (const pending of this.pending()) {
      if (pending.call !== call || pending.isBroadcast || pending.startedMs > untilMs) continue;
      this.abandon(pending, new TrunklineError('NO_RESPONDER', `${call}: nobody answers it; start a responder`));
    }
  }
}
