import { type Acknowledged, findAnomalies } from '../../e2e/crash/history.js';

/** Lower bounds for the start offset and the high watermark of a log. */
export interface LowerBounds {
  readonly start: number;
  readonly watermark: number;
}

/** Everything that clients have been told about one partition. The log must agree with it after any fault. */
export class PartitionLedger {
  /** Values by offset, as acknowledged to a producer or returned to a reader. */
  readonly #known = new Map<number, string>();
  readonly #acknowledged = new Map<string, Acknowledged[]>();
  /** The number of records that each producer has sent, whether acknowledged or not. */
  readonly #sent = new Map<string, number>();
  readonly violations: string[] = [];
  /** The bounds of the log start offset. The upper bound applies only to a partition without retention. */
  startMin = 0;
  startMax = 0;
  /** The highest high watermark that any client has seen. */
  watermark = 0;

  constructor(
    readonly name: string,
    readonly index: number,
    readonly hasRetention: boolean,
  ) {}

  sent(producer: string, sequenceEnd: number): void {
    this.#sent.set(producer, sequenceEnd);
  }

  acknowledged(producer: string, firstSequence: number, count: number, baseOffset: number): void {
    const acknowledged = this.#acknowledged.get(producer) ?? [];
    this.#acknowledged.set(producer, acknowledged);
    for (let at = 0; at < count; at++) {
      acknowledged.push({ sequence: firstSequence + at, offset: baseOffset + at });
      this.#observe(baseOffset + at, `${producer}:${firstSequence + at}`, 'acknowledged');
    }
    this.watermark = Math.max(this.watermark, baseOffset + count);
  }

  read(offset: number, value: string): void {
    this.#observe(offset, value, 'read');
  }

  /** The current lower bounds. The response to a request that is sent from now on must not report less. */
  lowerBounds(): LowerBounds {
    return { start: this.startMin, watermark: this.watermark };
  }

  /** Checks the log start offset and the high watermark in a response. */
  checkBounds(start: number, watermark: number, lowerBounds: LowerBounds): void {
    if (start < lowerBounds.start)
      this.#violation(`the log start offset went back from ${lowerBounds.start} to ${start}`);
    if (start > watermark) this.#violation(`the log start offset ${start} is above the high watermark ${watermark}`);
    if (!this.hasRetention && start > this.startMax)
      this.#violation(`the log start offset moved to ${start} without a request`);
    if (watermark < lowerBounds.watermark)
      this.#violation(`the high watermark went back from ${lowerBounds.watermark} to ${watermark}`);
    this.startMin = Math.max(this.startMin, start);
    this.watermark = Math.max(this.watermark, watermark);
  }

  /** Checks the complete contents of the log, by offset, against everything that clients have been told. */
  check(start: number, watermark: number, log: ReadonlyMap<number, string>): void {
    this.checkBounds(start, watermark, this.lowerBounds());
    for (let offset = start; offset < watermark; offset++) {
      if (!log.has(offset)) return this.#violation(`offset ${offset} is missing between ${start} and ${watermark}`);
    }
    for (const [offset, value] of this.#known) {
      if (offset < start) continue;
      const found = log.get(offset);
      if (found !== value) this.#violation(`offset ${offset} should hold ${value}, but holds ${found ?? 'nothing'}`);
    }
    this.#checkProducers(start, log);
  }

  #checkProducers(start: number, log: ReadonlyMap<number, string>): void {
    const found = new Map<string, Map<number, number>>();
    for (const [offset, value] of log) {
      const [producer = '', sequence] = value.split(':');
      if (Number(sequence) >= (this.#sent.get(producer) ?? 0)) this.#violation(`${value} at ${offset} was never sent`);
      const sequences = found.get(producer) ?? new Map<number, number>();
      found.set(producer, sequences.set(offset, Number(sequence)));
    }
    for (const producer of this.#sent.keys()) {
      const sequences = found.get(producer) ?? new Map<number, number>();
      const acknowledged = (this.#acknowledged.get(producer) ?? []).filter(({ offset }) => offset >= start);
      // Records before the log start were deleted on purpose, so sequences are counted from the first remaining one.
      const first = start === 0 ? 0 : Math.min(...sequences.values(), ...acknowledged.map(({ sequence }) => sequence));
      const shifted = new Map([...sequences].map(([offset, sequence]) => [offset, sequence - first]));
      const violations = findAnomalies(
        acknowledged.map(({ sequence, offset }) => ({ sequence: sequence - first, offset })),
        shifted,
      );
      for (const violation of violations) this.#violation(`${producer} (from ${first}): ${violation}`);
    }
  }

  #observe(offset: number, value: string, how: string): void {
    const before = this.#known.get(offset);
    if (before !== undefined && before !== value)
      this.#violation(`offset ${offset} held ${before}, but ${value} was ${how} there`);
    this.#known.set(offset, value);
  }

  #violation(text: string): void {
    this.violations.push(`${this.name}-${this.index}: ${text}`);
  }
}
