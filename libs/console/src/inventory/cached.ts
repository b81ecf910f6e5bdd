import type { Clock } from '@trunkline/kernel';

const MIN_AGE_MS = 1_000;
const MAX_AGE_MS = 10_000;
/** A result that took long to load is kept this many times as long, which bounds the load on the engine. */
const AGE_PER_LOAD_MS = 4;

/** Shares one load between all callers, and keeps its result briefly. Failures are not kept. */
export class Cached<T> {
  #current: { readonly value: Promise<T>; expiresAtMs: number } | undefined;

  /** `isWaiting` says whether a load is slow because it waits for a timeout, which puts no load on the engine. */
  constructor(
    private readonly clock: Clock,
    private readonly load: () => Promise<T>,
    private readonly isWaiting = (): boolean => false,
  ) {}

  get(): Promise<T> {
    const startMs = this.clock.monotonicMs();
    if (this.#current !== undefined && startMs < this.#current.expiresAtMs) return this.#current.value;
    const current = { value: this.load(), expiresAtMs: Infinity };
    current.value.then(
      () => {
        const nowMs = this.clock.monotonicMs();
        const loadMs = this.isWaiting() ? 0 : nowMs - startMs;
        current.expiresAtMs = nowMs + Math.min(MAX_AGE_MS, Math.max(MIN_AGE_MS, loadMs * AGE_PER_LOAD_MS));
      },
      () => (current.expiresAtMs = -Infinity),
    );
    this.#current = current;
    return current.value;
  }

  invalidate(): void {
    this.#current = undefined;
  }
}
