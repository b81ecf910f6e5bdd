import { ApiError, type Timer } from '@trunkline/kernel';
import type { DedupeProduceRequest } from '@trunkline/kafka-protocol';
import { BatchBuilder, validateProduced } from '@trunkline/kafka-records';
import type { Partition } from '../replica/partition.js';
import { type DedupeDependencies, DedupeIndex, type DedupeSource, dedupeHeader } from './dedupe-index.js';

const SWEEP_MS = 1_000;
/** The ids that one sweep visits, over all partitions. */
const SWEEP_IDS = 50_000;

interface Entry {
  readonly index: DedupeIndex;
  /** Undefined once the index is loaded. */
  loading: Promise<void> | undefined;
}

/** Appends records unless their id is in the partition's log. A partition is indexed when it is first used this way. */
export class DedupeAppender {
  readonly #entries = new Map<Partition, Entry>();
  #timer: Timer | undefined;

  /** @param idsMax New ids are rejected beyond this. Indexes may load twice as many, since leaders move. */
  constructor(
    private readonly deps: DedupeDependencies,
    private readonly idsMax: number,
  ) {}

  get isFull(): boolean {
    return this.#idCount >= this.idsMax;
  }

  /** Resolves when {@link append} may be called. Returns undefined if it may be called now. */
  prepare(partition: Partition, otherSources: () => Promise<readonly DedupeSource[]>): Promise<void> | undefined {
    const known = this.#entries.get(partition);
    if (known?.index.isCurrent === true) return known.loading;
    const entry: Entry = { index: new DedupeIndex(partition, this.deps), loading: undefined };
    this.#entries.set(partition, entry);
    this.#timer ??= this.deps.clock.after(SWEEP_MS, () => this.#sweep());
    const checkMemory = (): void => {
      if (this.#idCount > 2 * this.idsMax) throw this.#memoryFull();
    };
    entry.loading = entry.index.load(checkMemory, otherSources()).then(
      () => void (entry.loading = undefined),
      (reason: unknown) => {
        if (this.#entries.get(partition) === entry) this.#entries.delete(partition);
        throw reason;
      },
    );
    return entry.loading;
  }

  /** Checks the ids and appends in one tick. Returns each record's offset, which is not committed yet, or -1. */
  append(partition: Partition, records: DedupeProduceRequest['records'], windowMs: number): number[] {
    const { clock, crc32c, compression } = this.deps;
    const entry = this.#entries.get(partition);
    if (entry?.index.isCurrent !== true || entry.loading !== undefined) {
      throw new ApiError('NOT_LEADER_OR_FOLLOWER', `the leader of ${partition.name} is changing`);
    }
    partition.mustNotBeIsolated();
    partition.mustHaveMinIsr();
    const { ids } = entry.index;
    const nowMs = Math.floor(clock.nowMs());
    const added = new Set<string>();
    const builder = new BatchBuilder({ crc32c });
    const offsets: number[] = [];
    for (const { id, key, value, headers, timestampMs } of records) {
      const isDuplicate = added.has(id) || (ids.get(id) ?? 0) > nowMs;
      offsets.push(isDuplicate ? -1 : partition.log.endOffset + added.size);
      if (isDuplicate) continue;
      added.add(id);
      builder.append(key, value, [...headers, dedupeHeader(id, nowMs + windowMs)], Number(timestampMs));
    }
    if (added.size === 0) return offsets;
    if (this.#idCount + added.size > this.idsMax) throw this.#memoryFull();
    partition.append(validateProduced(builder.build(), partition.rules, { crc32c, compression, nowMs }), undefined);
    for (const id of added) ids.set(id, nowMs + windowMs);
    return offsets;
  }

  close(): void {
    this.#timer?.cancel();
    this.#entries.clear();
  }

  get #idCount(): number {
    let count = 0;
    for (const { index } of this.#entries.values()) count += index.ids.size;
    return count;
  }

  #sweep(): void {
    const { clock } = this.deps;
    const share = SWEEP_IDS / Math.max(1, this.#idCount);
    for (const [partition, { index }] of this.#entries) {
      if (index.isCurrent) index.sweep(Math.ceil(index.ids.size * share), clock.nowMs());
      else this.#entries.delete(partition);
    }
    this.#timer = this.#entries.size > 0 ? clock.after(SWEEP_MS, () => this.#sweep()) : undefined;
  }

  #memoryFull(): ApiError {
    const why = `the broker can remember ${this.idsMax} dedupe ids; use a shorter dedupeMs or give the broker a larger heap`;
    return new ApiError('POLICY_VIOLATION', why);
  }
}
