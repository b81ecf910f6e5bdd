import { ApiError, type Clock, type Compression, type Crc32c, type Offset, fromUtf8, utf8 } from '@trunkline/kernel';
import { type RecordBatch, type RecordHeader, batchesIn } from '@trunkline/kafka-records';
import type { Partition } from '../replica/partition.js';
import type { Scheduler } from '../server/scheduler.js';

export interface DedupeDependencies {
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly compression: Compression;
  readonly scheduler: Scheduler;
}

/** A log whose ids count as those of another partition, once they have the prefix. */
export interface DedupeSource {
  readonly partition: Partition;
  readonly prefix: string;
}

/** Stores an id in its own record as `<expiry in ms since 1970> <id>`, so that one append writes both. */
const DEDUPE_HEADER = 'trunkline.dedupe';
const HEADER_VALUE = /^(\d{1,15}) (.{1,64})$/s;
const READ_BYTES_MAX = 1024 * 1024;

export function dedupeHeader(id: string, expiresAtMs: number): RecordHeader {
  return { key: DEDUPE_HEADER, value: utf8(`${expiresAtMs} ${id}`) };
}

/** The unexpired dedupe ids in a partition's log, for one leader epoch. */
export class DedupeIndex {
  /** The expiry of each id, in milliseconds since 1970. */
  readonly ids = new Map<string, number>();
  readonly leaderEpoch: number;
  readonly #isMoved: boolean;
  #sweeping: Iterator<[string, number], undefined> | undefined;

  constructor(
    readonly partition: Partition,
    private readonly deps: DedupeDependencies,
  ) {
    this.leaderEpoch = partition.leaderEpoch;
    this.#isMoved = partition.config.moved !== undefined;
  }

  /** Whether this node still leads the partition in this epoch. Otherwise the log may have been truncated. */
  get isCurrent(): boolean {
    const { partition } = this;
    if (this.#isMoved !== (partition.config.moved !== undefined)) return false; // It has further sources now.
    return partition.ended === undefined && partition.isLeader && partition.leaderEpoch === this.leaderEpoch;
  }

  /** Reads the log to its end, committed or not, because a leader commits all of it. `check` may throw to stop. */
  async load(check: () => void, others: Promise<readonly DedupeSource[]>): Promise<void> {
    for (const source of [...(await others), { partition: this.partition, prefix: '' }])
      await this.#read(source, check);
  }

  async #read({ partition, prefix }: DedupeSource, check: () => void): Promise<void> {
    const { endOffset } = partition.log;
    for (let next = 0; partition.ended === undefined && Math.max(next, partition.log.startOffset) < endOffset;) {
      this.partition.mustLead(this.leaderEpoch);
      const from = Math.max(next, partition.log.startOffset) as Offset; // Retention continues meanwhile.
      const { chunks, nextOffset } = await partition.read(from, endOffset, READ_BYTES_MAX, true);
      if (nextOffset <= from) throw new ApiError('KAFKA_STORAGE_ERROR', `${partition.name} ends before ${endOffset}`);
      // DedupeProduce writes no producer id, so the batches of idempotent producers need not be parsed.
      const batches = chunks.flatMap((chunk) => [...batchesIn(chunk)].filter(({ hasProducerId }) => !hasProducerId));
      for (const batch of batches) {
        if (batch.isCompressed) await this.deps.scheduler.run(() => this.#add(batch, prefix));
        else this.#add(batch, prefix);
      }
      check();
      next = nextOffset;
    }
  }

  /** Removes the expired ones among the next `count` ids. */
  sweep(count: number, nowMs: number): void {
    this.#sweeping ??= this.ids.entries();
    for (let visited = 0; visited < count; visited++) {
      const { value } = this.#sweeping.next();
      if (value === undefined) return void (this.#sweeping = undefined);
      if (value[1] <= nowMs) this.ids.delete(value[0]);
    }
  }

  #add(batch: RecordBatch, prefix: string): void {
    const nowMs = this.deps.clock.nowMs();
    for (const { headers } of batch.records(this.deps.compression)) {
      const last = headers.at(-1);
      if (last?.key !== DEDUPE_HEADER || last.value === null) continue;
      const [, expiresAtMs, id] = HEADER_VALUE.exec(fromUtf8(last.value)) ?? [];
      if (id !== undefined && Number(expiresAtMs) > nowMs) this.ids.set(prefix + id, Number(expiresAtMs));
    }
  }
}
