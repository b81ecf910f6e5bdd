import type { AnyApi } from '@trunkline/protocol';

/** A question on its way to a node: settled once, whatever comes first. */
export class Question {
  #settled = false;
  /** Stops watching the asker's signal. */
  unwatch: (() => void) | undefined;
  /** The asker's memory for the answer, as long as it waits for one. */
  into: ((bytes: number) => Uint8Array) | undefined;

  constructor(
    readonly api: AnyApi,
    readonly request: unknown,
    readonly deadlineMs: number,
    readonly timeoutMs: number,
    private readonly answered: (told: unknown) => void,
    private readonly refused: (reason: Error) => void,
  ) {}

  get settled(): boolean {
    return this.#settled;
  }

  resolve(told: unknown): void {
    if (this.#settle()) this.answered(told);
  }

  reject(reason: Error): void {
    if (this.#settle()) this.refused(reason);
  }

  #settle(): boolean {
    if (this.#settled) return false;
    this.#settled = true;
    this.into = undefined;
    this.unwatch?.();
    return true;
  }
}
