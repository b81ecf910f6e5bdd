import type { FinishingDeliveries } from '../../core/engine.js';

/** Counts the deliveries whose handler has returned and whose outcome is being stored. */
export class FinishingCount implements FinishingDeliveries {
  count = 0;
  #listener: (() => void) | undefined;

  onIncrease(listener: () => void): void {
    this.#listener = listener;
  }

  /** Call when a handler has returned. The engine's listener may start another delivery before this method returns. */
  increase(): void {
    this.count += 1;
    this.#listener?.();
  }

  /** Must be called before the delivery settles. */
  decrease(): void {
    this.count -= 1;
  }
}
