import {
  type AssignedPartition,
  type Delivery,
  type DeliveryOrder,
  type Progress,
  ProgressCursor,
  crashFields,
} from '@trunkline/bus/engine';
import type { Logger } from '@trunkline/kernel';
import type { LeaseLoss, Acquired } from './lease.js';
import { partitionName } from '../context.js';

const CAUSES: Readonly<Record<LeaseLoss, string>> = {
  'taken-over': 'its lease expired and another member took it over',
  truncated: 'Redis lost data',
};

/** Logs the redeliveries that are caused by a lost lease. Redis counts the takeovers, which lead to a dead letter. */
export class Redeliveries {
  constructor(
    private readonly group: string,
    private readonly logger: Logger,
  ) {}

  /** Call before the partition is revoked. */
  lost({ channel, partition, position }: AssignedPartition, cause: LeaseLoss): void {
    const name = partitionName(channel, partition);
    this.logger.warn(
      `group ${this.group}: lost ${name}, whose uncommitted messages will be redelivered: ${CAUSES[cause]}`,
      {
        offset: position,
      },
    );
  }

  suspended({ channel, partition }: AssignedPartition): void {
    this.logger.warn(
      `group ${this.group}: the lease on ${partitionName(channel, partition)} could not be renewed because Redis ` +
        'did not respond; running handlers are aborted',
    );
  }

  /** Adds the attempts that lost leases have cost to the first runnable message of a partition that was just acquired. */
  count(delivery: Delivery, { takeovers }: Acquired): Delivery {
    const name = partitionName(delivery.channel, delivery.partition);
    if (takeovers === 0) return delivery;
    const attempt = 1 + takeovers;
    const cause = "the previous owner's lease expired; it crashed, blocked its event loop or lost its connection";
    this.logger.warn(
      `group ${this.group}: delivering ${name} offset ${delivery.offset} as attempt ${attempt}: ${cause}; ` +
        'later unfinished messages are redelivered too, with their attempt unchanged',
    );
    return { ...delivery, attempt, ...crashFields(takeovers) };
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
  const cursor = new ProgressCursor(progress);
  return ({ offset, key }) => {
    // In partition order, no later message can overtake the first.
    if (order === 'partition') return true;
    if (cursor.isFinished({ offset, key })) return false;
    const orderKey = order === 'key' && key !== null ? Buffer.from(key).toString('latin1') : undefined;
    if (orderKey !== undefined && waiting.has(offset)) blockedKeys.add(orderKey);
    return !waiting.has(offset) && (orderKey === undefined || !blockedKeys.has(orderKey));
  };
}
