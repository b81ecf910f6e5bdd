import { type Clock, type Logger, type Timer, asError } from '@trunkline/kernel';

const WINDOW_MS = 10_000;
/** Patterns may come from data, so further ones in a window are counted together. */
const PATTERNS_MAX = 20;
const OTHER_PATTERNS = '(other patterns)';

/** Logs failed emits, which are rarely awaited: each pattern's first in a window, and the number of the others at its end. */
export class FailedEmitLog {
  readonly #unlogged = new Map<string, { readonly count: number; readonly error: string }>();
  #windowEndMs = -Infinity;
  #timer: Timer | undefined;

  constructor(
    private readonly logger: Logger,
    private readonly clock: Clock,
  ) {}

  add(pattern: string, reason: unknown): void {
    const nowMs = this.clock.monotonicMs();
    if (nowMs >= this.#windowEndMs) {
      this.flush();
      this.#windowEndMs = nowMs + WINDOW_MS;
    }
    const error = asError(reason).message;
    const isKnown = this.#unlogged.has(pattern);
    if (!isKnown && this.#unlogged.size < PATTERNS_MAX) {
      this.#unlogged.set(pattern, { count: 0, error });
      return this.logger.error(`${pattern}: an emit failed, so its event may be lost`, { error });
    }
    const name = isKnown ? pattern : OTHER_PATTERNS;
    this.#unlogged.set(name, { count: (this.#unlogged.get(name)?.count ?? 0) + 1, error });
    this.#timer ??= this.clock.after(this.#windowEndMs - nowMs, () => this.flush());
  }

  /** Logs the failures that have only been counted. */
  flush(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const [pattern, { count, error }] of this.#unlogged)
      if (count > 0) this.logger.error(`${pattern}: ${count} more ${count === 1 ? 'emit' : 'emits'} failed`, { error });
    this.#unlogged.clear();
  }
}
