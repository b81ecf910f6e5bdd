/** A record as a client reported it. A workload without partitions uses partition 0. */
export interface ReportedRecord {
  readonly value: string;
  readonly partition: number;
  /** Undefined if the client does not report offsets. */
  readonly offset?: number | undefined;
}

/** What one client wrote and read, and when. */
export class Journal {
  /** The error messages that the client reported. */
  readonly errors: string[] = [];
  readonly failed = new Set<string>();
  readonly #acknowledged = new Map<string, ReportedRecord>();
  readonly #readings = new Map<string, ReportedRecord[]>();
  readonly #writes: Timeline[];
  readonly #reads: Timeline[];

  constructor(
    readonly name: string,
    readonly partitions: number,
  ) {
    this.#writes = Array.from({ length: partitions }, () => new Timeline());
    this.#reads = Array.from({ length: partitions }, () => new Timeline());
  }

  acknowledge(record: ReportedRecord): void {
    this.#acknowledged.set(record.value, record);
    this.#writes[record.partition]!.add();
  }

  fail(value: string, message: string): void {
    this.failed.add(value);
    this.errors.push(message);
  }

  read(record: ReportedRecord): void {
    const readings = this.#readings.get(record.value);
    if (readings === undefined) this.#readings.set(record.value, [record]);
    else readings.push(record);
    this.#reads[record.partition]!.add();
  }

  get acknowledged(): number {
    return this.#acknowledged.size;
  }

  /** The values that were acknowledged but never read. */
  get lost(): readonly string[] {
    return [...this.#acknowledged.keys()].filter((value) => !this.#readings.has(value));
  }

  /** The number of redeliveries: reads of a value at a position that was already read. */
  get redelivered(): number {
    return [...this.#readings.values()].reduce(
      (sum, readings) => sum + readings.length - positionsOf(readings).size,
      0,
    );
  }

  /** The values that were read at two positions in the log. */
  get duplicated(): readonly string[] {
    return [...this.#readings].flatMap(([value, readings]) => (positionsOf(readings).size > 1 ? [value] : []));
  }

  /** Describes the values that were not read at their acknowledged position. */
  get misplaced(): readonly string[] {
    return [...this.#acknowledged.values()].flatMap(({ value, offset, partition }) => {
      const positions = positionsOf(this.#readings.get(value) ?? []);
      if (offset === undefined || positions.size === 0 || positions.has(`${partition}/${offset}`)) return [];
      return `${this.name}: ${value} was acknowledged at ${partition}/${offset}, and read at ${[...positions].join(', ')}`;
    });
  }

  /** Whether every partition had `count` writes and reads since `sinceMs`, a `performance.now()` time. */
  hasProgressed(sinceMs: number, count: number): boolean {
    return [...this.#writes, ...this.#reads].every((times) => times.since(sinceMs) >= count);
  }

  /** The longest write stall and read stall of any partition since `sinceMs`. */
  stalls(sinceMs: number): { readonly writeMs: number; readonly readMs: number } {
    const longest = (all: readonly Timeline[]): number =>
      Math.round(Math.max(...all.map((one) => one.longestGapMs(sinceMs))));
    return { writeMs: longest(this.#writes), readMs: longest(this.#reads) };
  }

  /** The writes and reads per partition since `sinceMs`, for a failure message. */
  progress(sinceMs: number): string {
    const counts = (all: readonly Timeline[]): string => all.map((one) => one.since(sinceMs)).join('/');
    return `${this.name}: writes ${counts(this.#writes)}, reads ${counts(this.#reads)}; ${this.errors.slice(-3).join(' | ')}`;
  }
}

const positionsOf = (readings: readonly ReportedRecord[]): Set<string> =>
  new Set(readings.map(({ partition, offset }) => `${partition}/${offset}`));

/** Ascending `performance.now()` timestamps. */
class Timeline {
  readonly #timestamps: number[] = [];

  add(): void {
    this.#timestamps.push(performance.now());
  }

  since(sinceMs: number): number {
    return this.#timestamps.length - this.#first(sinceMs);
  }

  /** The longest gap between timestamps, among the gaps that end after `sinceMs`. */
  longestGapMs(sinceMs: number): number {
    const first = this.#first(sinceMs);
    let last = this.#timestamps[first - 1] ?? sinceMs;
    let longest = 0;
    for (const timestamp of [...this.#timestamps.slice(first), performance.now()]) {
      longest = Math.max(longest, timestamp - last);
      last = timestamp;
    }
    return longest;
  }

  #first(sinceMs: number): number {
    const found = this.#timestamps.findIndex((timestamp) => timestamp > sinceMs);
    return found < 0 ? this.#timestamps.length : found;
  }
}
