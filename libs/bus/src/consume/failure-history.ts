import type { Clock } from '@trunkline/kernel';
import type { Delivery } from '../core/engine.js';
import { positionOf } from '../core/log-position.js';

/** The number of failing messages that are remembered. The one that failed longest ago is dropped first. */
const MESSAGES_MAX = 10_000;

interface FailingMessage {
  /** A successful run with a higher sequence started after its first run here, and finished after that had failed. */
  readonly sequence: number;
  readonly firstFailedMs: number;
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
  #lastSuccessSequence = 0;
  #lastSuccessMs = -Infinity;

  constructor(private readonly clock: Clock) {}

  /** The number of consecutive failures. A blamed message counts once, however often it fails. */
  get streak(): number {
    return this.#streak;
  }

  /** `sequence` orders the runs by their start. */
  succeeded(delivery: Delivery, sequence: number): void {
    this.#lastSuccessSequence = Math.max(this.#lastSuccessSequence, sequence);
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
      streakId: -1,
    };
    this.#remember(position, message);
    const isBlamed = this.#lastSuccessSequence > message.sequence;
    if (!isBlamed || message.streakId !== this.#streakId) this.#streak += 1;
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
