import type { AssignedPartition, Delivery } from '@trunkline/bus/engine';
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

  /** Adds the attempts that lost leases have cost to the first message of a partition that was just taken. */
  count(delivery: Delivery, { takeovers, isReacquired }: Acquired): Delivery {
    const name = partitionName(delivery.channel, delivery.partition);
    const attempt = 1 + takeovers + (isReacquired ? this.#countAt(name, delivery.offset) : 0);
    if (attempt === 1) return delivery;
    const cause = isReacquired
      ? CAUSES['not-renewed']
      : "the previous owner's lease expired; it crashed, blocked its event loop or lost its connection";
    this.logger.warn(
      `group ${this.group}: delivering ${name} offset ${delivery.offset} as attempt ${attempt}: ${cause}`,
    );
    return { ...delivery, attempt, ...(takeovers > 0 && { deaths: takeovers }) };
  }

  #countAt(name: string, position: number): number {
    const known = this.#interruptions.get(name);
    return known?.position === position ? known.count : 0;
  }
}
