/** The producer, sequence number and key with which a value was sent. */
export interface SentRecord {
  readonly producer: string;
  readonly sequence: number;
  readonly key: string | null;
}

/** A record as a client read it from the log. */
export interface SeenRecord {
  readonly partition: number;
  readonly offset: number;
  readonly key: string | null;
  readonly value: string;
}

type Outcome = 'pending' | 'acknowledged' | 'unknown';

/**
 * Everything that was sent to one topic and observed in it. Values are unique, so each observation either agrees with
 * all earlier ones or is a violation.
 */
export class TopicHistory {
  readonly violations: string[] = [];
  readonly #sent = new Map<string, SentRecord>();
  readonly #outcomes = new Map<string, Outcome>();
  /** The observed values, by partition and offset. */
  readonly #known: Map<number, string>[];
  readonly #acknowledged = new Map<string, { readonly partition: number; readonly offset: number }>();

  constructor(
    readonly topic: string,
    readonly partitions: number,
  ) {
    this.#known = Array.from({ length: partitions }, () => new Map<number, string>());
  }

  get acknowledgedCount(): number {
    return this.#acknowledged.size;
  }

  /** The partition and offset of every acknowledged value. */
  get acknowledged(): ReadonlyMap<string, { readonly partition: number; readonly offset: number }> {
    return this.#acknowledged;
  }

  /** By partition, the offset after the last observed record. */
  get ends(): readonly number[] {
    return this.#known.map((known) => Math.max(0, ...[...known.keys()].map((offset) => offset + 1)));
  }

  /** Values whose sends are still in flight. */
  get pending(): readonly string[] {
    return [...this.#outcomes].filter(([, outcome]) => outcome === 'pending').map(([value]) => value);
  }

  sent(value: string, sent: SentRecord): void {
    this.#sent.set(value, sent);
    this.#outcomes.set(value, 'pending');
  }

  /** An `offset` of -1 means that the value is stored at an unknown position. */
  acknowledge(value: string, partition: number, offset: number): void {
    this.#outcomes.set(value, 'acknowledged');
    this.#acknowledged.set(value, { partition, offset });
    if (offset >= 0) this.#observe(partition, offset, value, 'acknowledged');
  }

  /** Records a failed send. The value may or may not have been stored. */
  failed(value: string): void {
    this.#outcomes.set(value, 'unknown');
  }

  /** Records that a client read or handled a record. */
  seen({ partition, offset, key, value }: SeenRecord, observer: string): void {
    const sent = this.#sent.get(value);
    if (sent === undefined)
      return this.#violation(`${observer} saw ${value} at ${partition}/${offset}, but it was never sent`);
    if (sent.key !== key) this.#violation(`${observer} saw ${value} with the key ${key} instead of ${sent.key}`);
    this.#observe(partition, offset, value, `seen by ${observer}`);
  }

  /** Checks the complete log of every partition against all observations. */
  check(logs: readonly (readonly SeenRecord[])[]): void {
    const positions = new Map<string, string>();
    const keys = new Map<string, number>();
    const found = logs.map((log) => new Map(log.map(({ offset, value }) => [offset, value])));
    for (const record of logs.flat()) {
      this.seen(record, 'the final check');
      const position = `${record.partition}/${record.offset}`;
      const other = positions.get(record.value);
      if (other !== undefined) this.#violation(`duplicate: ${record.value} is at both ${other} and ${position}`);
      positions.set(record.value, position);
      if (record.key === null) continue;
      if ((keys.get(record.key) ?? record.partition) !== record.partition)
        this.#violation(`key ${record.key} is in two partitions`);
      keys.set(record.key, record.partition);
    }
    for (const value of this.#acknowledged.keys()) {
      if (!positions.has(value)) this.#violation(`lost: ${value} was acknowledged`);
    }
    this.#known.forEach((known, partition) => {
      for (const [offset, value] of known) {
        const stored = found[partition]?.get(offset);
        if (stored !== value)
          this.#violation(`${partition}/${offset} should hold ${value}, but holds ${stored ?? 'nothing'}`);
      }
    });
    for (const log of logs) this.#checkOrder(log);
  }

  /** Each producer's records must be stored in the order in which it sent them. */
  #checkOrder(log: readonly SeenRecord[]): void {
    const last = new Map<string, number>();
    for (const { value, partition, offset } of log) {
      const sent = this.#sent.get(value);
      if (sent === undefined) continue;
      const before = last.get(sent.producer) ?? -1;
      if (sent.sequence < before)
        this.#violation(`out of order: ${value} at ${partition}/${offset} comes after sequence ${before}`);
      last.set(sent.producer, sent.sequence);
    }
  }

  #observe(partition: number, offset: number, value: string, how: string): void {
    const known = this.#known[partition];
    if (known === undefined)
      return this.#violation(`${value} was ${how} in partition ${partition}, which does not exist`);
    const before = known.get(offset);
    if (before !== undefined && before !== value) {
      this.#violation(`${partition}/${offset} held ${before}, but ${value} was ${how} there`);
    }
    known.set(offset, value);
  }

  #violation(text: string): void {
    this.violations.push(`${this.topic}: ${text}`);
  }
}

/** What a consumer group has handled and committed in one topic. */
export class GroupHistory {
  readonly violations: string[] = [];
  /** By partition, the offsets that were handled completely. */
  readonly #handled: Set<number>[];
  /** By partition, the offset below which every record has been handled. */
  readonly #prefix: number[];
  readonly #committed: number[];

  constructor(
    readonly group: string,
    readonly topic: TopicHistory,
  ) {
    this.#handled = Array.from({ length: topic.partitions }, () => new Set<number>());
    this.#prefix = Array.from({ length: topic.partitions }, () => 0);
    this.#committed = Array.from({ length: topic.partitions }, () => -1);
  }

  get handledCount(): number {
    return this.#handled.reduce((count, { size }) => count + size, 0);
  }

  handled(partition: number, offset: number): void {
    const handled = this.#handled[partition]!;
    handled.add(offset);
    let prefix = this.#prefix[partition]!;
    while (handled.has(prefix)) prefix += 1;
    this.#prefix[partition] = prefix;
  }

  /** Checks a committed offset that the coordinator returned. -1 means that there is none. */
  committed(partition: number, offset: number): void {
    const before = this.#committed[partition]!;
    if (offset < before)
      this.#violation(`partition ${partition}: the committed offset went back from ${before} to ${offset}`);
    const prefix = this.#prefix[partition]!;
    if (offset > prefix)
      this.#violation(`partition ${partition}: offset ${offset} is committed, but ${prefix} was not handled`);
    this.#committed[partition] = Math.max(before, offset);
  }

  /** Acknowledged records that no member has handled. */
  get unhandled(): readonly string[] {
    return [...this.topic.acknowledged]
      .filter(([, { partition, offset }]) => offset >= 0 && !this.#handled[partition]!.has(offset))
      .map(([value]) => value);
  }

  /** The range of offsets at which a member may start reading a partition. */
  startRange(partition: number): { readonly min: number; readonly max: number } {
    return { min: this.#committed[partition]!, max: this.#prefix[partition]! };
  }

  violation(text: string): void {
    this.#violation(text);
  }

  #violation(text: string): void {
    this.violations.push(`group ${this.group} of ${this.topic.topic}: ${text}`);
  }
}
