import { type Timer, channelFor, respondersGroup } from '@trunkline/kernel';
import type { BusContext } from '../core/context.js';
import { TrunklineError } from '../core/errors/error.js';
import type { SendBatcher } from '../pipeline/send/send-batcher.js';
import { cancelFrame } from './frames.js';
import { noResponder } from './refusals.js';

/** How often the calls with waiting requests are checked. */
const POLL_MS = 500;

/** A request that has had no response yet. */
export interface AwaitingResponse {
  /** The call's name. */
  readonly call: string;
  /** The correlation id. */
  readonly id: string;
  /** On the monotonic clock. */
  readonly startedMs: number;
  readonly isBroadcast: boolean;
}

export interface MonitorDependencies extends Pick<BusContext, 'engine' | 'clock' | 'limits'> {
  readonly batcher: Pick<SendBatcher, 'send'>;
}

/**
 * Fails requests to a call that has no responders after `responderAbsenceMs`, instead of letting them time out. Unless
 * the limit is 0, it adds no work for a request that completes within 500 ms.
 *
 * `NO_RESPONDER` promises that a request has not run and never will. So the group must have been empty at every check
 * since the request was sent, and still be empty after its cancellation is stored. Otherwise it is `RESPONDER_LOST`.
 */
export class ResponderMonitor<Pending extends AwaitingResponse> {
  #timer: Timer | undefined;
  /** The monotonic time since which each call has had no responders. */
  readonly #absentSinceMs = new Map<string, number>();
  /** Calls for which an immediate check is in flight. */
  readonly #checking = new Set<string>();
  /** The requests that are being cancelled. */
  readonly #cancelling = new Set<Pending>();
  /** The requests that were waiting at a check that did not find their group empty. */
  readonly #mayHaveRun = new WeakSet<Pending>();

  constructor(
    private readonly deps: MonitorDependencies,
    /** The waiting requests, oldest first. */
    readonly pending: () => Iterable<Pending>,
    /** Fails a request whose cancellation has been stored. */
    readonly fail: (pending: Pending, error: TrunklineError) => void,
  ) {}

  /** Call it when a request to `call` starts waiting. */
  watch(call: string): void {
    if (this.deps.limits.responderAbsenceMs === 0) void this.#checkNow(call);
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
    if (isEmpty) await this.#failRequests(call, Infinity);
  }

  async #isEmpty(call: string): Promise<boolean> {
    // A failed lookup does not prove that the group is empty.
    const members = await this.deps.engine.capabilities.members
      .count(call, respondersGroup(call))
      .catch(() => undefined);
    if (members === 0) return true;
    for (const pending of this.#pendingOf(call)) this.#mayHaveRun.add(pending);
    return false;
  }

  #recordAbsence(call: string, cutoffMs: number): void {
    const nowMs = this.deps.clock.monotonicMs();
    const sinceMs = this.#absentSinceMs.getOrInsert(call, nowMs);
    if (nowMs - sinceMs < this.deps.limits.responderAbsenceMs - POLL_MS) return;
    void this.#failRequests(call, cutoffMs); // A slow write must not stop the checks.
  }

  /** Fails the requests to `call` that started at or before `untilMs`. Never rejects. */
  async #failRequests(call: string, untilMs: number): Promise<void> {
    const cancelled = new Set<Pending>();
    const cancel = async (pending: Pending): Promise<void> => {
      await this.deps.batcher.send(cancelFrame({ channel: channelFor(call, 'control') }, pending.id));
      cancelled.add(pending);
    };
    // A request whose cancellation fails keeps waiting, and the next poll tries again.
    const due = this.#pendingOf(call).filter((each) => each.startedMs <= untilMs && !this.#cancelling.has(each));
    for (const pending of due) this.#cancelling.add(pending);
    await Promise.allSettled(due.map(cancel));
    if (cancelled.size > 0) await this.#isEmpty(call);
    for (const pending of due) this.#cancelling.delete(pending);
    for (const pending of this.#pendingOf(call)) {
      if (cancelled.has(pending)) this.fail(pending, this.#mayHaveRun.has(pending) ? lost(call) : noResponder(call));
    }
  }

  #pendingOf(call: string): Pending[] {
    return [...this.pending()].filter((pending) => pending.call === call && !pending.isBroadcast);
  }
}

function lost(call: string): TrunklineError {
  const detail = `${call}: the request was cancelled because no responder was running; one may have started it`;
  return new TrunklineError('RESPONDER_LOST', detail);
}
