import { FRAME_SIZE_BYTES } from '@trunkline/kafka-protocol';
import type { Findings } from './findings.js';

/** Follows the credit of one subscription on the wire. Credit that is in flight counts, so the broker never has more. */
export class CreditMonitor {
  /** Whether the latest response had to wait for credit. */
  hasWaited = false;
  #isExhausted = false;

  constructor(
    private creditBytes: number,
    private readonly findings: Findings,
  ) {}

  returned(bytes: number): void {
    this.creditBytes += bytes;
  }

  pushed(frame: Uint8Array): void {
    this.hasWaited = this.#isExhausted;
    if (this.creditBytes <= 0) this.findings.violate('was pushed a response without credit');
    else if (this.hasWaited) this.findings.record('response after exhausted credit');
    this.creditBytes -= FRAME_SIZE_BYTES + frame.byteLength;
    this.#isExhausted = this.creditBytes <= 0;
  }
}
