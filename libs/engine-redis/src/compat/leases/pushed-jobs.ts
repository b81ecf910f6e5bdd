import type { Delivery } from '@trunkline/bus/engine';
import { invariant } from '@trunkline/kernel';
import type { PushedBatch } from '../../batch-codec.js';
import { type Packable, packValues } from '../../pack-values.js';

/** A claim reads one stream entry to verify a batch, so a smaller batch saves too little. */
const MIN_BATCH_JOBS = 3;
/** The limits for one partition. The jobs of further batches are read from the stream. */
const MAX_BATCHES = 128;
const MAX_BYTES = 1_048_576;

interface KeptBatch {
  readonly batch: PushedBatch;
  deliveries: readonly Delivery[] | undefined;
  unclaimed: number;
}

/** The batches that one claim tells Redis about. */
export interface BatchOffer {
  readonly encoded: Buffer | '';
  /**
   * The end of the last batch, if no notification has arrived since, and otherwise 0. The claim may leave later jobs in
   * the stream, because their notification will cause another one.
   */
  readonly horizon: number;
  /** Returns a job that the claim has leased from these batches. */
  take(offset: number): Delivery;
}

/**
 * The jobs of a partition that arrived inside notifications. Passing a job through Lua costs Redis more than leasing it,
 * so a claim lists these batches, and Redis returns only the offsets of their jobs. This is only a cache: Redis still
 * decides who gets a job, and ignores a batch that its stream does not have.
 */
export class PushedJobs {
  /** In offset order. */
  #kept: KeptBatch[] = [];
  #bytes = 0;
  /** The batch of the latest notification. */
  #latest: PushedBatch | undefined;

  constructor(
    private readonly channel: string,
    private readonly partition: number,
  ) {}

  /** Must be called for every notification about new jobs, with its batch if it has one. */
  notified(batch: PushedBatch | undefined): void {
    this.#latest = batch;
    if (batch === undefined) return;
    const last = this.#kept.at(-1)?.batch;
    if (last !== undefined && batch.from < last.from + last.count) this.clear(); // The log was truncated.
    if (batch.count < MIN_BATCH_JOBS || this.#kept.length >= MAX_BATCHES || this.#bytes >= MAX_BYTES) return;
    this.#kept.push({ batch, deliveries: undefined, unclaimed: batch.count });
    this.#bytes += batch.bytes;
  }

  offer(): BatchOffer {
    const offered = this.#kept.slice();
    const values: Packable[] = [];
    for (const { batch } of offered)
      values.push(batch.from + 1, batch.count, batch.timestampMs, batch.bytes, batch.keys);
    const last = offered.at(-1)?.batch;
    const horizon = last !== undefined && last === this.#latest ? last.from + last.count : 0;
    return {
      encoded: last === undefined ? '' : packValues(values),
      horizon,
      take: (offset) => this.#take(offered, offset),
    };
  }

  /** Drops the batches that this member has claimed in full, and those that end before `offset`. */
  prune(offset: number): void {
    this.#kept = this.#kept.filter(({ batch, unclaimed }) => unclaimed > 0 && batch.from + batch.count > offset);
    this.#bytes = this.#kept.reduce((sum, { batch }) => sum + batch.bytes, 0);
  }

  clear(): void {
    this.prune(Infinity);
  }

  #take(offered: readonly KeptBatch[], offset: number): Delivery {
    const kept = offered.find(({ batch }) => offset < batch.from + batch.count);
    invariant(kept !== undefined && offset >= kept.batch.from, 'a claim omits only the jobs that it was offered');
    kept.deliveries ??= kept.batch.deliveries(this.channel, this.partition);
    kept.unclaimed -= 1;
    const delivery = kept.deliveries[offset - kept.batch.from]!;
    // A handler may change its payload in place, and a retry may take the job from this batch again.
    return { ...delivery, value: delivery.value && Buffer.from(delivery.value) };
  }
}
