import type { TransactionDescription, TransactionListing } from '@trunkline/kafka-client';
import { type TableView, escapeControls, formatTable } from '../core/table.js';
import { formatDuration, formatTime } from '../core/time.js';
import type { CheckedTransaction } from './hanging.js';

/** Producer IDs are printed as strings, because a JSON number cannot hold every int64. */
export type Printable<T extends { readonly producerId: bigint }> = Omit<T, 'producerId'> & {
  readonly producerId: string;
};

export function printable<T extends { readonly producerId: bigint }>(value: T): Printable<T> {
  return { ...value, producerId: String(value.producerId) };
}

export function transactionsTable(listed: readonly Printable<TransactionListing>[]): TableView {
  return {
    head: ['transactional id', 'producer', 'state'],
    rows: listed.map(({ transactionalId, producerId, state }) => [transactionalId, producerId, state]),
    empty: 'no transactions',
  };
}

export function formatTransaction(described: Printable<TransactionDescription>, isColored: boolean): string {
  const { transactionalId, state, producerId, producerEpoch, timeoutMs, startedMs, partitions } = described;
  const started = startedMs === undefined ? '' : `, started ${formatTime(startedMs)}`;
  const rows = partitions.map(({ topic, partition }) => [topic, partition]);
  return [
    `${escapeControls(transactionalId)}: ${state}${started}`,
    `producer ${producerId}, epoch ${producerEpoch}, timeout ${formatDuration(timeoutMs)}`,
    '',
    formatTable({ head: ['topic', 'partition'], rows, empty: 'no partitions' }, isColored),
  ].join('\n');
}

export type HangingRow = Pick<
  Printable<CheckedTransaction>,
  'topic' | 'partition' | 'producerId' | 'producerEpoch' | 'transactionalId' | 'lastTimestampMs'
> & { readonly startOffset: number };

export function hangingRow(transaction: CheckedTransaction): HangingRow {
  const { topic, partition, openSince, producerId, producerEpoch, transactionalId, lastTimestampMs } =
    printable(transaction);
  return { topic, partition, startOffset: openSince, producerId, producerEpoch, transactionalId, lastTimestampMs };
}

export function hangingTable(hanging: readonly HangingRow[]): TableView {
  return {
    head: ['topic', 'partition', 'start offset', 'producer', 'epoch', 'transactional id', 'last write'],
    rows: hanging.map((row) => [
      row.topic,
      row.partition,
      row.startOffset,
      row.producerId,
      row.producerEpoch,
      row.transactionalId,
      row.lastTimestampMs === undefined || row.lastTimestampMs < 0 ? undefined : formatTime(row.lastTimestampMs),
    ]),
    empty: 'no hanging transactions',
  };
}
