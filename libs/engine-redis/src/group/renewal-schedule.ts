import type { Timer } from '@trunkline/kernel';
import type { Heartbeat } from './heartbeat.js';

/** A member rests after this many heartbeats at which it was settled. */
const SETTLED_BEATS = 3;

/** A group member, as its schedule sees it. Times are monotonic. */
export interface ScheduledMember {
  /** Whether its group is stable, and it has nothing to run or to commit. */
  isSettled(): boolean;
  /** Renews its membership and its leases. `isResting`: the next renewal follows after a rest. */
  renew(nowMs: number, isResting: boolean): void;
  /** Its leases may have expired, so it must start nothing until the next renewal has succeeded. */
  endRest(nowMs: number): void;
}

/**
 * Decides when a member is renewed: at every heartbeat, or only once per `restMs` while it is settled. During a rest,
 * `ProcessHeartbeat` shows that it is alive.
 */
export class RenewalSchedule {
  #endTicks: (() => void) | undefined;
  #restTimer: Timer | undefined;
  #settledBeats = 0;

  constructor(
    private readonly heartbeat: Heartbeat,
    private readonly member: ScheduledMember,
  ) {}

  get isResting(): boolean {
    return this.#restTimer !== undefined;
  }

  start(): void {
    this.#endTicks ??= this.heartbeat.interval.onTick((nowMs) => this.#beat(nowMs));
  }

  stop(): void {
    this.#endTicks?.();
    this.#restTimer?.cancel();
    this.#endTicks = this.#restTimer = undefined;
  }

  /** Ends a rest with an immediate renewal, or postpones the next rest. */
  wake(): void {
    this.#settledBeats = 0;
    if (this.isResting) this.#endRest();
  }

  #endRest(): void {
    const nowMs = this.heartbeat.clock.monotonicMs();
    this.stop();
    this.member.endRest(nowMs);
    this.#beat(nowMs);
  }

  #beat(nowMs: number): void {
    const { clock, restMs } = this.heartbeat;
    this.#settledBeats = this.member.isSettled() ? this.#settledBeats + 1 : 0;
    if (this.#settledBeats < SETTLED_BEATS) this.start();
    else {
      this.stop();
      this.#restTimer = clock.after(restMs, () => this.#endRest());
    }
    this.member.renew(nowMs, this.isResting);
  }
}
