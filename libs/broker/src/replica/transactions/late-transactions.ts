import type { Clock, Logger, Timer } from '@trunkline/kernel';
import type { OpenTransaction } from '@trunkline/broker-log';
import type { Partition } from '../partition.js';

/** Kafka's allowance for a coordinator to abort a transaction that has timed out. */
const ABORT_ALLOWANCE_MS = 5 * 60_000;
const CHECK_INTERVAL_MS = 60_000;
const REPORTS_PER_CHECK_MAX = 10;

/** An open transaction that its coordinator should have ended. It blocks `read_committed` consumers. */
export interface LateTransaction extends OpenTransaction {
  readonly partition: Partition;
}

export interface LateTransactionsOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** transaction.max.timeout.ms */
  readonly timeoutMsMax: number;
  partitions(): Iterable<Partition>;
}

/** Finds hanging transactions in the partitions that this node leads, and logs each of them once (KIP-664). */
export class LateTransactions {
  /** The first offset of the transaction that was last reported for each partition. */
  readonly #reported = new WeakMap<Partition, number>();
  /** The oldest open transaction of each partition, as it was first seen. */
  readonly #firstSeen = new WeakMap<Partition, OpenTransaction>();
  #timer: Timer | undefined;

  constructor(private readonly options: LateTransactionsOptions) {}

  /** The oldest open transaction of each partition, if it is late. Visits every partition. */
  find(): LateTransaction[] {
    const { clock, timeoutMsMax } = this.options;
    const lateBeforeMs = clock.nowMs() - timeoutMsMax - ABORT_ALLOWANCE_MS;
    const late: LateTransaction[] = [];
    for (const partition of this.options.partitions()) {
      const open = partition.isLeader ? partition.log.transactions?.oldestOpen() : undefined;
      if (open === undefined) this.#firstSeen.delete(partition);
      else if (this.#openSinceMs(partition, open) < lateBeforeMs) late.push({ ...open, partition });
    }
    return late;
  }

  /** Later writes do not count: each snapshot of `__consumer_offsets` repeats those of a hanging transaction. */
  #openSinceMs(partition: Partition, open: OpenTransaction): number {
    const seen = this.#firstSeen.get(partition);
    if (seen?.firstOffset === open.firstOffset && seen.producerId === open.producerId) return seen.lastWriteMs;
    this.#firstSeen.set(partition, open);
    return open.lastWriteMs;
  }

  /** Checks once a minute until {@link close}. */
  start(): void {
    this.#timer = this.options.clock.after(CHECK_INTERVAL_MS, () => {
      this.start();
      this.#report();
    });
  }

  close(): void {
    this.#timer?.cancel();
  }

  #report(): void {
    const unreported = this.find().filter(
      ({ partition, firstOffset }) => this.#reported.get(partition) !== firstOffset,
    );
    for (const late of unreported.slice(0, REPORTS_PER_CHECK_MAX)) {
      this.#reported.set(late.partition, late.firstOffset);
      this.options.logger.warn(describeLate(late));
    }
  }
}

/** Says what is blocked and how to release it. */
export function describeLate({ partition, producerId, firstOffset }: LateTransaction): string {
  const where = `--topic ${partition.topic} --partition ${partition.index} --start-offset ${firstOffset}`;
  return (
    `${partition.name} has a hanging transaction of producer ${producerId}, which blocks read_committed consumers ` +
    `at offset ${firstOffset}; confirm it with "trunkline transactions find-hanging", ` +
    `then run "trunkline transactions abort ${where}"`
  );
}
