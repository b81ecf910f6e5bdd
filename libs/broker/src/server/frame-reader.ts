import type { Clock, Link } from '@trunkline/kernel';
import { FrameAssembler } from '@trunkline/kafka-protocol';
import type { MemoryBudget } from './memory-budget.js';
import type { ServerLimits } from '../config/server-limits.js';

/** A peer that sends nothing for this long in the middle of a frame is taken to be frozen, not slow. */
const FROZEN_MS = 10_000;

interface ReaderHost {
  readonly limits: ServerLimits;
  /** The budget of requests that are partly received, queued or being handled. */
  readonly budget: MemoryBudget;
  readonly clock: Clock;
}

/** What a connection is doing, as far as it decides whether to read more. */
export interface ReadDemand {
  readonly isDraining: boolean;
  /** Whether a complete frame is waiting to start. */
  readonly isBlocked: boolean;
  readonly hasInFlight: boolean;
}

/** Assembles the frames of one connection. It charges received bytes to the budget, and pauses and resumes the link. */
export class FrameReader {
  /** Received bytes that are in no request yet, as charged to the budget. */
  reservedBytes = 0;
  /** Since when an incomplete frame has been buffered, pauses included. */
  bufferedSinceMs: number | undefined;
  readonly #assembler: FrameAssembler;
  #paused = false;
  #frameSinceMs: number | undefined;
  #frameSinceBytes = 0;
  /** The number of bytes that were buffered at the last call of `isFrozen`, and when it first saw that number. */
  #progress = { bytes: 0, atMs: 0 };

  /** `retry` is called when the budget has space again, and identifies the connection to the budget. */
  constructor(
    private readonly link: Link,
    private readonly host: ReaderHost,
    checkSize: (size: number) => unknown,
    private readonly retry: () => void,
  ) {
    this.#assembler = new FrameAssembler(checkSize);
  }

  push(bytes: Uint8Array): void {
    this.#assembler.push(bytes);
  }

  /**
   * Returns the next complete frame, whose size the caller must give back to the budget. It is charged even if the budget
   * is spent, because its memory is already in use. Throws what `checkSize` throws.
   */
  next(): Uint8Array | undefined {
    const frame = this.#assembler.next();
    if (frame === undefined) return undefined;
    const { budget } = this.host;
    budget.take(frame.byteLength);
    this.#reserve(Math.min(this.reservedBytes, this.#assembler.bufferedBytes));
    this.#frameSinceMs = this.bufferedSinceMs = undefined;
    // A large frame keeps the overdraft until its response, or several could pile up beyond the budget.
    if (frame.byteLength < budget.bytesMax / 16) budget.endOverdraft(this.retry);
    return frame;
  }

  /**
   * Pauses reading when enough is buffered behind a blocked request or the shared budget is spent, and resumes it
   * otherwise.
   */
  applyBackPressure({ isDraining, isBlocked, hasInFlight }: ReadDemand): void {
    const { bufferedBytes } = this.#assembler;
    this.#reserve(bufferedBytes);
    if (!isBlocked && bufferedBytes > 0) this.bufferedSinceMs ??= this.host.clock.monotonicMs();
    const wait = isDraining || !(isBlocked ? this.#mayReadAhead() : this.#mayFinish(hasInFlight));
    if (wait === this.#paused) return;
    this.#paused = wait;
    if (wait) this.link.pause();
    else {
      this.#measureFrame();
      this.link.resume();
    }
  }

  /** Whether the current frame is arriving below the minimum rate. */
  isTooSlow(nowMs: number): boolean {
    if (this.#frameSinceMs === undefined || this.#paused) return false;
    const { frameGraceMs, frameBytesPerSecondMin } = this.host.limits;
    const elapsedMs = nowMs - this.#frameSinceMs - frameGraceMs;
    const receivedBytes = this.#assembler.bufferedBytes - this.#frameSinceBytes;
    return elapsedMs > 0 && receivedBytes * 1000 < elapsedMs * frameBytesPerSecondMin;
  }

  /**
   * Whether the peer has sent nothing for `FROZEN_MS` in the middle of a frame. This method notices progress only when
   * it is called, so call it regularly.
   */
  isFrozen(nowMs: number): boolean {
    if (this.#frameSinceMs === undefined || this.#paused) return false;
    const bytes = this.#assembler.bufferedBytes;
    if (bytes !== this.#progress.bytes) this.#progress = { bytes, atMs: nowMs };
    return nowMs - Math.max(this.#progress.atMs, this.#frameSinceMs) >= FROZEN_MS;
  }

  /** Returns the buffered bytes to the budget. */
  close(): void {
    this.#reserve(0);
  }

  #reserve(bytes: number): void {
    const more = bytes - this.reservedBytes;
    this.reservedBytes = bytes;
    if (more > 0) this.host.budget.take(more);
    else if (more < 0) this.host.budget.give(-more);
  }

  /** Whether to keep reading behind a blocked request. Some reading is needed to notice that the peer has closed. */
  #mayReadAhead(): boolean {
    this.#frameSinceMs = undefined; // The broker may pause the peer at any time, so its speed is not measured.
    return this.#assembler.bufferedBytes < this.host.limits.readAheadBytesMax && this.#isMemoryLeft();
  }

  /** Whether the rest of a partly received frame may be read. */
  #mayFinish(hasInFlight: boolean): boolean {
    if (this.#frameSinceMs === undefined && this.#assembler.bufferedBytes > 0) this.#measureFrame();
    if (this.#assembler.bufferedBytes === 0 || this.#isMemoryLeft()) return true;
    // A connection with a request in flight will free memory, and is retried then.
    return !hasInFlight && this.host.budget.mayOverdraw(this.retry);
  }

  #isMemoryLeft(): boolean {
    const { budget } = this.host;
    if (budget.isSpent) budget.whenFree(this.retry);
    return !budget.isSpent;
  }

  #measureFrame(): void {
    const { bufferedBytes } = this.#assembler;
    this.#frameSinceMs = bufferedBytes === 0 ? undefined : this.host.clock.monotonicMs();
    this.#frameSinceBytes = bufferedBytes;
  }
}
