import type { Clock } from '@trunkline/kernel';
import type { Delivery } from '../core/engine.js';
import { positionOf } from '../core/messages/log-position.js';

/** The number of failing messages that are remembered. The one that failed longest ago is dropped first. */
const MESSAGES_MAX = 10_000;
/**
 * A message that still fails after this many others have succeeded does not count towards a streak, or a few poison
 * messages would keep the breaker open. Fewer successes may be a dependency that recovered briefly.
 */
const POISON_SUCCESSES = 10;

interface FailingMessage {
  /** A successful run with a higher sequence started after its first run here, and finished after that had failed. */
  readonly sequence: number;
  readonly firstFailedMs: number;
  /** How many runs had succeeded when it first failed. */
  readonly successes: number;
  /** The streak in which it last failed. */
  streakId: number;
}

export interface FailureVerdict {
  /** Another message has succeeded since this one first failed, so an outage does not explain its failures. */
  readonly isBlamed: boolean;
  /** How long it has been failing while no message succeeded. */
  readonly failingMs: number;
}

/** Distinguishes an outage from a poison message, by the order of one handler's successes and failures in this process. */
export class FailureHistory {
  /** By position. */
  readonly #failing = new Map<string, FailingMessage>();
  #streak = 0;
  #streakId = 0;
  #successes = 0;
  #lastSuccessSequence = 0;
  #lastSuccessMs = -Infinity;

  constructor(private readonly clock: Clock) {}

  /** The number of consecutive failures. A blamed message counts at most once, however often it fails. */
  get streak(): number {
    return this.#streak;
  }

  /** `sequence` orders the runs by their start. */
  succeeded(delivery: Delivery, sequence: number): void {
    this.#lastSuccessSequence = Math.max(this.#lastSuccessSequence, sequence);
    this.#successes += 1;
    this.endStreak();
    if (this.#failing.size === 0) return;
    this.#lastSuccessMs = this.clock.monotonicMs();
    this.#failing.delete(positionOf(delivery));
  }

  failed(delivery: Delivery, sequence: number): FailureVerdict {
    const [position, nowMs] = [positionOf(delivery), this.clock.monotonicMs()];
    const message = this.#failing.get(position) ?? {
      sequence: Math.max(sequence, this.#lastSuccessSequence),
      firstFailedMs: nowMs,
      successes: this.#successes,
      streakId: -1,
    };
    this.#remember(position, message);
    const isBlamed = this.#lastSuccessSequence > message.sequence;
    const isPoison = isBlamed && this.#successes - message.successes >= POISON_SUCCESSES;
    if (!isBlamed || (!isPoison && message.streakId !== this.#streakId)) this.#streak += 1;
    message.streakId = this.#streakId;
    return { isBlamed, failingMs: nowMs - Math.max(message.firstFailedMs, this.#lastSuccessMs) };
  }

  endStreak(): void {
    this.#streak = 0;
    this.#streakId += 1;
  }

  #remember(position: string, message: FailingMessage): void {
    this.#failing.delete(position);
    this.#failing.set(position, message);
    if (this.#failing.size <= MESSAGES_MAX) return;
    const [oldest] = this.#failing.keys();
    if (oldest !== undefined) this.#failing.delete(oldest);
  }
}
