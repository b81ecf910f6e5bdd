import { RecordedCompaction } from './compaction.js';
import { type CompactionAnomaly, findCompactionAnomalies, removedWrites } from './compaction-history.js';
import type { Nodes } from './nodes.js';
import { type TransactionAnomaly, findTransactionAnomalies } from './transaction-history.js';
import { RecordedTransactions } from './transactions.js';

/** Broker settings with which cleanings and transaction timeouts happen within a short run. */
export const LOG_WORKLOAD_SETTINGS = {
  'log.cleaner.backoff.ms': '500',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': '1000',
};

export interface LogWorkloadsResult {
  readonly anomalies: readonly (TransactionAnomaly | CompactionAnomaly)[];
  readonly errors: readonly string[];
  readonly committed: number;
  readonly aborted: number;
  readonly keyedWrites: number;
  /** Keyed writes that compaction removed from every replica. */
  readonly removed: number;
}

/** Runs the transaction and compaction workloads together. */
export class LogWorkloads {
  readonly #transactions: RecordedTransactions;
  readonly #compaction: RecordedCompaction;

  constructor(nodes: Nodes, seed: number) {
    this.#transactions = new RecordedTransactions(nodes, seed);
    this.#compaction = new RecordedCompaction(nodes, seed);
  }

  async start(): Promise<void> {
    await this.#transactions.start();
    await this.#compaction.start();
  }

  /** Call it after the last fault. Stops both workloads and checks their histories. */
  async check(): Promise<LogWorkloadsResult> {
    const [copied, keyed] = await Promise.all([this.#transactions.finish(), this.#compaction.finish()]);
    const count = (outcome: string): number => copied.transactions.filter((one) => one.outcome === outcome).length;
    return {
      anomalies: [...findTransactionAnomalies(copied), ...findCompactionAnomalies(keyed)],
      errors: this.#transactions.errors,
      committed: count('committed'),
      aborted: count('aborted'),
      keyedWrites: keyed.writes.length,
      removed: removedWrites(keyed),
    };
  }

  async close(): Promise<void> {
    await Promise.all([this.#transactions.close(), this.#compaction.close()]);
  }
}

export function summarizeLogWorkloads({
  committed,
  aborted,
  keyedWrites,
  removed,
  anomalies,
}: LogWorkloadsResult): string {
  const kinds = [...new Set(anomalies.map(({ kind }) => kind))].join(', ') || 'none';
  return `${committed} transactions committed, ${aborted} aborted; ${removed} of ${keyedWrites} keyed writes compacted away; their anomalies: ${kinds}`;
}
