import type { AnyApi } from '@trunkline/kafka-protocol';

/** A pending request to a node. Only its first outcome counts. */
export class PendingRequest {
  #settled = false;
  /** Removes the listener from the caller's abort signal. */
  unwatch: (() => void) | undefined;
  /** Supplies the caller's response buffer. Cleared when the request settles. */
  into: ((bytes: number) => Uint8Array) | undefined;
  /** The time that is added to the deadline once the response starts to arrive. */
  transferMs = 0;

  constructor(
    readonly api: AnyApi,
    readonly request: unknown,
    public deadlineMs: number,
    public timeoutMs: number,
    private readonly onResponse: (response: unknown) => void,
    private readonly onError: (reason: Error) => void,
  ) {}

  get settled(): boolean {
    return this.#settled;
  }

  responseStarted(): void {
    this.deadlineMs += this.transferMs;
    this.timeoutMs += this.transferMs;
  }

  resolve(response: unknown): void {
    if (this.#settle()) this.onResponse(response);
  }

  reject(reason: Error): void {
    if (this.#settle()) this.onError(reason);
  }

  #settle(): boolean {
    if (this.#settled) return false;
    this.#settled = true;
    this.into = undefined;
    this.unwatch?.();
    return true;
  }
}
