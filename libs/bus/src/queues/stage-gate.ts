import { type Clock, sleep } from '@trunkline/kernel';
import { TrunklineError } from '../core/errors/error.js';
import type { MoveStage, QueueMoves } from '../core/port/queue-moves.js';

/** How long after asking a process may still rely on the stage `log`. */
export const TRUSTED_MS = 500;
/** How often a process that makes no calls asks. */
export const IDLE_POLL_MS = 1_000;
/** How often a process asks while a move is in progress. */
export const MOVING_POLL_MS = 100;
/** How long calls wait for an unreachable server. It is the default `deliveryTimeoutMs` of the engines. */
const OUTAGE_MS = 30_000;

/** What this process knows about the stage of one channel. */
export class StageGate {
  #stage: MoveStage = 'log';
  #askedAtMs = -Infinity;
  #asking: Promise<MoveStage> | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly moves: QueueMoves,
    private readonly channel: string,
  ) {}

  /** Whether a call may start on the log-based store now. Frequent callers keep it true, because it asks again early. */
  get isOpen(): boolean {
    const ageMs = this.clock.monotonicMs() - this.#askedAtMs;
    if (this.#stage !== 'log' || ageMs >= TRUSTED_MS) return false;
    if (ageMs >= TRUSTED_MS / 2 && this.#asking === undefined) this.ask().catch(() => {});
    return true;
  }

  /** Concurrent calls share a request. */
  ask(): Promise<MoveStage> {
    this.#asking ??= this.#ask().finally(() => (this.#asking = undefined));
    return this.#asking;
  }

  /** Waits for the end of a hold, and of a short outage: an engine retries its sends, but not necessarily this request. */
  async afterHold(): Promise<Exclude<MoveStage, 'held'>> {
    for (let respondedAtMs = this.clock.monotonicMs(); ; await sleep(this.clock, MOVING_POLL_MS)) {
      try {
        const stage = await this.ask();
        if (stage !== 'held') return stage;
        respondedAtMs = this.clock.monotonicMs();
      } catch (reason) {
        if (!TrunklineError.from(reason).retriable || this.clock.monotonicMs() - respondedAtMs >= OUTAGE_MS)
          throw reason;
      }
    }
  }

  async #ask(): Promise<MoveStage> {
    const askedAtMs = this.clock.monotonicMs();
    try {
      this.#stage = await this.moves.stageOf(this.channel);
    } catch (reason) {
      const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
      // A missing right is reported by the call that needs it.
      if (hasMoved(this.#stage) || (error.retriable && this.moves.takesQueues)) throw error;
      this.#stage = 'log';
    }
    this.#askedAtMs = askedAtMs;
    return this.#stage;
  }
}

export function hasMoved(stage: MoveStage): boolean {
  return stage === 'importing' || stage === 'stored';
}
