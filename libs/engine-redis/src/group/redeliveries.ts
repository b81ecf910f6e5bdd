import {
  type AssignedPartition,
  type Delivery,
  type DeliveryOrder,
  type Progress,
  crashFields,
} from '@trunkline/bus/engine';
import type { Logger } from '@trunkline/kernel';
import type { LeaseLoss, Acquired } from './lease.js';
import { partitionName } from '../context.js';

const CAUSES: Readonly<Record<LeaseLoss, string>> = {
  'taken-over': 'its lease expired and another member took it over',
  'not-renewed': 'its lease could not be renewed because Redis did not respond',
  truncated: 'Redis lost data',
};

/**
 * Counts and logs the redeliveries of a group member that are caused by a lost lease. Redis counts the leases that
 * another member took over, and those lead to a dead letter. A lease lost to an outage is not the message's fault: it
 * raises the attempt number only.
 */
export class Redeliveries {
  /** By partition: how often an outage interrupted the handlers at one position. */
  readonly #interruptions = new Map<string, { readonly position: number; readonly count: number }>();

  constructor(
    private readonly group: string,
    private readonly logger: Logger,
  ) {}

  /** Call before the partition is revoked. */
  lost({ channel, partition, position, busy }: AssignedPartition, cause: LeaseLoss): void {
    if (!busy) return;
    const name = partitionName(channel, partition);
    this.logger.warn(
      `group ${this.group}: lost ${name}, whose running messages will be redelivered: ${CAUSES[cause]}`,
      {
        offset: position,
      },
    );
    if (cause === 'not-renewed') this.#interruptions.set(name, { position, count: this.#countAt(name, position) + 1 });
  }

  /** Adds the attempts that lost leases have cost to the first runnable message of a partition that was just acquired. */
  count(delivery: Delivery, { position, takeovers, isReacquired }: Acquired): Delivery {
    const name = partitionName(delivery.channel, delivery.partition);
    const attempt = 1 + takeovers + (isReacquired ? this.#countAt(name, position) : 0);
    if (attempt === 1) return delivery;
    const cause = isReacquired
      ? CAUSES['not-renewed']
      : "the previous owner's lease expired; it crashed, blocked its event loop or lost its connection";
    this.logger.warn(
      `group ${this.group}: delivering ${name} offset ${delivery.offset} as attempt ${attempt}: ${cause}; ` +
        'later unfinished messages are redelivered too, with their attempt unchanged',
    );
    return { ...delivery, attempt, ...(takeovers > 0 && crashFields(takeovers)) };
  }

  #countAt(name: string, position: number): number {
    const known = this.#interruptions.get(name);
    return known?.position === position ? known.count : 0;
  }
}

/**
 * Returns a filter for a partition's messages in offset order. It accepts those that can run at `nowMs`: they are not
 * finished, do not wait for a retry, and are not ordered after a message that does. The others cannot have caused a crash.
 */
export function runnableFilter(
  progress: Progress,
  order: DeliveryOrder,
  nowMs: number,
): (delivery: Delivery) => boolean {
  const waiting = new Set(progress.retries.filter(({ dueMs }) => dueMs > nowMs).map(({ offset }) => offset));
  const blockedKeys = new Set<string>();
  return ({ offset, key }) => {
    // In partition order, no later message can overtake the first.
    if (order === 'partition') return true;
    const orderKey = order === 'key' && key !== null ? Buffer.from(key).toString('latin1') : undefined;
    if (orderKey !== undefined && waiting.has(offset)) blockedKeys.add(orderKey);
    if (waiting.has(offset) || (orderKey !== undefined && blockedKeys.has(orderKey))) return false;
    return !progress.finished.some(({ from, until }) => offset >= from && offset < until);
  };
}
