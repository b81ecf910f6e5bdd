import type { Clock, Timer } from '@trunkline/kernel';
import type { Entry, PartitionQueue } from './partition-queue.js';
import type { RunDurations } from './run-durations.js';
import type { DispatcherOptions } from './types.js';

/** A partition stops starting messages for this many ordinary runs, and for at least `MIN_QUIESCE_MS`. */
const QUIESCE_RUNS = 1.5;
const MIN_QUIESCE_MS = 2_000;
/** After it has done so in vain, it serves for at least this long. */
const RETRY_AFTER_MS = 10_000;
/** No event announces that a run has timed out. A move that takes longer than this is also reported. */
const POLL_MS = 1_000;

export interface MoveDependencies extends Pick<DispatcherOptions, 'hasTimedOut'> {
  readonly clock: Clock;
  readonly durations: RunDurations;
  /** Starts the messages that were held back. */
  readonly recheck: () => void;
  readonly revoke: () => void;
}

/**
 * Finds a moment at which nothing of a partition runs, and revokes it then. If the partition started nothing until then,
 * one long run would stop all its keys. If it always started messages, that moment might never come. So it alternates
 * between the states `postponed` and `quiescing`.
 */
export class PartitionMove {
  #resolve: (isRevoked: boolean) => void = () => {};
  /** Resolves with true when the partition is revoked, and with false if it stays. */
  readonly ended = new Promise<boolean>((resolve) => (this.#resolve = resolve));
  readonly #sinceMs: number;
  /** The runs that hold the move, oldest first. */
  readonly #runs: Set<Entry>;
  /** Those of them that were running when the move was last postponed. */
  #awaited = new Set<Entry>();
  #retryAtMs = -Infinity;
  #quiesceTimer: Timer | undefined;
  #pollTimer: Timer | undefined;

  constructor(
    private readonly queue: PartitionQueue,
    private readonly deps: MoveDependencies,
  ) {
    this.#sinceMs = deps.clock.monotonicMs();
    this.#runs = new Set([...queue.runningEntries()].sort((left, right) => left.startedMs! - right.startedMs!));
  }

  /** For health. */
  get notice(): string | undefined {
    const [oldest] = this.#runs;
    if (oldest === undefined || this.deps.clock.monotonicMs() - this.#sinceMs < POLL_MS) return undefined;
    const { channel, partition } = this.queue;
    const cause = `offset ${oldest.offset} has been running for ${Math.round(this.#oldestRunMs / 1_000)} s`;
    return `the move of ${channel}/${partition} to another instance is postponed: ${cause}`;
  }

  start(): void {
    this.#poll();
    if (!this.queue.isActive) return;
    if (this.#oldestRunMs < this.deps.durations.ordinaryMs(this.#sinceMs)) this.#quiesce();
    else this.#postpone();
  }

  runStarted(entry: Entry): void {
    this.#runs.add(entry);
  }

  /** Call before the run's slot is used again. */
  runEnded(entry: Entry): void {
    this.#runs.delete(entry);
    this.#awaited.delete(entry);
    this.#advance();
  }

  end(isRevoked: boolean): void {
    this.#quiesceTimer?.cancel();
    this.#pollTimer?.cancel();
    this.#resolve(isRevoked);
  }

  get #oldestRunMs(): number {
    const [oldest] = this.#runs;
    const nowMs = this.deps.clock.monotonicMs();
    return nowMs - (oldest?.startedMs ?? nowMs);
  }

  get #quiesceMs(): number {
    return Math.max(MIN_QUIESCE_MS, QUIESCE_RUNS * this.deps.durations.ordinaryMs(this.deps.clock.monotonicMs()));
  }

  #poll(): void {
    const { clock, hasTimedOut } = this.deps;
    this.#pollTimer = clock.after(POLL_MS, () => this.#poll());
    for (const entry of this.#runs) {
      if (hasTimedOut?.(entry.delivery!) !== true) continue;
      this.#runs.delete(entry);
      this.#awaited.delete(entry);
    }
    this.#advance();
  }

  #advance(): void {
    if (this.#runs.size === 0) return this.deps.revoke();
    if (this.queue.state !== 'postponed' || this.#awaited.size > 0) return;
    if (this.deps.clock.monotonicMs() < this.#retryAtMs) return;
    // A run that is already unusually long would probably outlast the wait.
    if (this.#oldestRunMs < this.#quiesceMs) this.#quiesce();
    else this.#postpone();
  }

  #postpone(): void {
    this.queue.state = 'postponed';
    this.#awaited = new Set(this.#runs);
  }

  #quiesce(): void {
    const { clock, recheck } = this.deps;
    this.queue.state = 'quiescing';
    this.#quiesceTimer = clock.after(this.#quiesceMs, () => {
      if (this.queue.state !== 'quiescing') return;
      this.#retryAtMs = clock.monotonicMs() + RETRY_AFTER_MS;
      this.#postpone();
      recheck();
    });
  }
}
