import { CALL_LIMITS, type PeerFrame, type RouterFrame } from '@trunkline/call-router';
import { type Clock, InFlightMap, type Timer } from '@trunkline/kernel';

/** How often a caller whose requests are all running makes the router check their responders. */
const WATCH_MS = 200;

/** A router acts only when a script runs. This runs one regularly while a session waits for answers, and never else. */
export class Ticker {
  /** The deadlines of the unanswered requests. */
  readonly #unanswered = new InFlightMap<string, number>();
  #timer: Timer | undefined;
  #intervalMs: number = WATCH_MS;

  constructor(
    private readonly clock: Clock,
    private readonly tick: () => void,
  ) {}

  get unanswered(): number {
    return this.#unanswered.size;
  }

  sent(frame: PeerFrame): void {
    if (frame.kind === 'cancel') this.#unanswered.delete(frame.id);
    if (frame.kind !== 'request' && frame.kind !== 'find') return;
    this.#unanswered.set(frame.id, this.clock.monotonicMs() + frame.remainingMs);
    if (this.#timer === undefined) this.#schedule();
  }

  received(frame: RouterFrame): void {
    if (frame.kind === 'reply' || frame.kind === 'refused') this.#unanswered.delete(frame.id);
  }

  /** Takes the result of the latest script. */
  setPace(needsTicks: boolean): void {
    const isSooner = needsTicks && this.#intervalMs === WATCH_MS;
    this.#intervalMs = needsTicks ? CALL_LIMITS.tickMs : WATCH_MS;
    if (isSooner && this.#timer !== undefined) this.#schedule();
  }

  close(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #schedule(): void {
    this.#timer?.cancel();
    this.#timer = this.clock.after(this.#intervalMs, () => {
      this.#timer = undefined;
      if (!this.#isWaiting()) return;
      this.tick();
      this.#schedule();
    });
  }

  #isWaiting(): boolean {
    const nowMs = this.clock.monotonicMs();
    for (const id of this.#unanswered.keys()) if (this.#unanswered.get(id)! <= nowMs) this.#unanswered.delete(id);
    return this.#unanswered.size > 0;
  }
}
