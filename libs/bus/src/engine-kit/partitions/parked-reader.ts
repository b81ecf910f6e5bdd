import { type Clock, asError } from '@trunkline/kernel';
import type { Entry, PartitionQueue } from './partition-queue.js';
import { ProgressBuilder } from './progress.js';
import type { LookAhead } from './look-ahead.js';
import type { ParkedKey } from './parked-keys.js';
import type { PartitionLog, StoredMessages } from './types.js';

const RETRY_MS = 500;

/** Reads the parked messages of free keys from the log, with one read at a time for each partition. */
export class ParkedReader {
  /** `loaded` receives the messages that may start. */
  constructor(
    private readonly log: PartitionLog,
    private readonly lookAhead: LookAhead,
    private readonly clock: Clock,
    private readonly loaded: (queue: PartitionQueue, startable: readonly Entry[], positionBefore: number) => void,
  ) {}

  /** Call when a key may have become free. A failed read is retried for as long as the partition is assigned. */
  check(queue: PartitionQueue): void {
    if (queue.parked.free.size > 0 && queue.reread === undefined && queue.isActive) this.#read(queue);
  }

  #read(queue: PartitionQueue): void {
    const reread = (queue.reread ??= {});
    const wanted = new Map<ParkedKey, number[]>();
    for (const key of queue.parked.free) wanted.set(key, key.offsets.slice(0, this.lookAhead.readCount(queue, key)));
    this.log.read(queue.channel, queue.partition, [...wanted.values()].flat().sort(ascending)).then(
      (stored) => {
        queue.reread = undefined;
        if (queue.isActive) this.#load(queue, wanted, stored);
        this.check(queue);
      },
      (reason: unknown) => {
        reread.error = `cannot read the waiting messages of ${queue.channel}/${queue.partition}: ${asError(reason).message}`;
        if (queue.isActive) reread.timer = this.clock.after(RETRY_MS, () => this.#read(queue));
      },
    );
  }

  #load(queue: PartitionQueue, wanted: Map<ParkedKey, number[]>, { deliveries, logStart }: StoredMessages): void {
    const { position } = queue;
    const byOffset = new Map(deliveries.map((delivery) => [delivery.offset, delivery]));
    const deleted: number[] = [];
    for (const [key, offsets] of wanted) {
      let expired = 0;
      for (const offset of key.offsets) {
        if (offset >= logStart) break;
        expired += 1;
        if (!byOffset.has(offset)) deleted.push(offset);
      }
      for (const offset of offsets) {
        // After a truncation, the offset may belong to another key. The engine's reader then rewinds the partition.
        if (queue.orderKeyOf(byOffset.get(offset)?.key ?? null) !== key.orderKey) byOffset.delete(offset);
      }
      const isLoaded = offsets.some((offset) => byOffset.has(offset));
      queue.parked.remove(key, Math.max(expired, offsets.length), isLoaded);
    }
    const startable = queue.load(byOffset.values());
    if (deleted.length > 0) this.#reportDeleted(queue, deleted.sort(ascending));
    this.loaded(queue, startable, position);
  }

  #reportDeleted({ channel, partition }: PartitionQueue, offsets: readonly number[]): void {
    const between = new ProgressBuilder();
    for (let index = 1; index < offsets.length; index++) between.finish(offsets[index - 1]! + 1, offsets[index]!);
    const { finished } = between;
    this.log.missed?.({ channel, partition, from: offsets[0]!, until: offsets.at(-1)! + 1, finished });
  }
}

const ascending = (left: number, right: number): number => left - right;
