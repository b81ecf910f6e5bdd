import type { PrintRecord } from './output.js';

/** The parameters of `consume --group`, shared by its Kafka and Redis implementations. */
export interface GroupRead<From = 'earliest' | 'latest'> {
  readonly topic: string;
  readonly group: string;
  /** Where to start in a partition for which the group has no offset. */
  readonly from: From;
  /** Infinity for all. */
  readonly limit: number;
  /** Waits for new messages instead of stopping at the end of the topic. */
  readonly follow: boolean;
  readonly stop: AbortSignal;
  readonly print: PrintRecord;
}
