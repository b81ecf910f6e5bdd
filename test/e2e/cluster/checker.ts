import type { History, Reading, Send } from './history.js';

/**
 * The kinds of anomaly, named as in Jepsen's Kafka test (`jepsen/src/jepsen/tests/kafka.clj`).
 *
 * - `lost-write`: a record was acknowledged or read, lies below the highest offset read, and no final reader saw it
 * - `unseen`: an acknowledged record lies beyond the highest offset read
 * - `duplicate`: one value is at two offsets
 * - `inconsistent-offsets`: two values are at one offset
 * - `aborted-read`: a value whose send definitely failed was read
 * - `invented`: a value that was never sent was read
 * - `poll-skip`, `nonmonotonic-poll`: a consumer with a manual assignment skipped a record, or went back
 * - `nonmonotonic-send`: a later send of a process got a lower offset in the same partition
 */
export type AnomalyKind =
  | 'lost-write'
  | 'unseen'
  | 'duplicate'
  | 'inconsistent-offsets'
  | 'aborted-read'
  | 'invented'
  | 'poll-skip'
  | 'nonmonotonic-poll'
  | 'nonmonotonic-send';

export interface Anomaly {
  readonly kind: AnomalyKind;
  readonly partition: number;
  readonly text: string;
}

/** The value at each offset, according to all acknowledgements and reads. */
class VersionOrder {
  readonly valueAt = new Map<number, number>();
  readonly offsetOf = new Map<number, number>();
  /** The offsets that hold a value, in ascending order. */
  offsets: readonly number[] = [];
  highestRead = -1;

  constructor(
    readonly partition: number,
    private readonly anomalies: Anomaly[],
  ) {}

  add(offset: number, value: number, from: string): void {
    const { partition, anomalies, valueAt, offsetOf } = this;
    const existing = valueAt.get(offset);
    if (existing === undefined) valueAt.set(offset, value);
    else if (existing !== value) {
      const text = `offset ${offset} holds value ${existing}, and also ${value} ${from}`;
      anomalies.push({ kind: 'inconsistent-offsets', partition, text });
    }
    const known = offsetOf.get(value);
    if (known === undefined) offsetOf.set(value, offset);
    else if (known !== offset) {
      anomalies.push({
        kind: 'duplicate',
        partition,
        text: `value ${value} is at offset ${known}, and also at ${offset} ${from}`,
      });
    }
  }

  finish(): void {
    this.offsets = [...this.valueAt.keys()].sort((left, right) => left - right);
  }
}

/**
 * Returns the anomalies in a history. `final` names the consumers that read each partition from start to end after the
 * cluster recovered; a record that they did not see is not in the log.
 */
export function findAnomalies(history: History, final: ReadonlySet<string>): Anomaly[] {
  const anomalies: Anomaly[] = [];
  const partitions = new Set([...history.sends, ...history.readings].map(({ partition }) => partition));
  for (const partition of [...partitions].sort((left, right) => left - right)) {
    const sends = history.sends.filter((send) => send.partition === partition);
    const readings = history.readings.filter((reading) => reading.partition === partition);
    checkPartition(partition, sends, readings, final, anomalies);
  }
  return anomalies;
}

function checkPartition(
  partition: number,
  sends: readonly Send[],
  readings: readonly Reading[],
  final: ReadonlySet<string>,
  anomalies: Anomaly[],
): void {
  const order = new VersionOrder(partition, anomalies);
  for (const { outcome, offset, value, process } of sends) {
    if (outcome === 'acknowledged' && offset >= 0) order.add(offset, value, `as acknowledged to process ${process}`);
  }
  const [read, finalRead] = [new Set<number>(), new Set<number>()];
  for (const { consumer, seen } of readings) {
    for (const { offset, value } of seen) {
      order.add(offset, value, `as read by ${consumer}`);
      order.highestRead = Math.max(order.highestRead, offset);
      read.add(value);
      if (final.has(consumer)) finalRead.add(value);
    }
  }
  order.finish();
  checkSends(order, sends, read, finalRead, anomalies);
  for (const reading of readings) if (reading.mode === 'assign') checkReading(order, reading, anomalies);
}

function checkSends(
  { partition, highestRead, offsetOf }: VersionOrder,
  sends: readonly Send[],
  read: ReadonlySet<number>,
  finalRead: ReadonlySet<number>,
  anomalies: Anomaly[],
): void {
  const sent = new Set<number>();
  const last = new Map<number, Send>();
  for (const send of sends) {
    const { process, value, outcome, offset } = send;
    sent.add(value);
    if (outcome === 'failed' && read.has(value)) {
      anomalies.push({
        kind: 'aborted-read',
        partition,
        text: `value ${value} of process ${process} was rejected, but was read`,
      });
    }
    const mustExist = outcome === 'acknowledged' || (outcome === 'unknown' && read.has(value));
    if (mustExist && !finalRead.has(value)) {
      const kind = (offsetOf.get(value) ?? offset) <= highestRead ? 'lost-write' : 'unseen';
      const known =
        outcome === 'acknowledged' ? `acknowledged at offset ${offset}` : `read at offset ${offsetOf.get(value)}`;
      anomalies.push({
        kind,
        partition,
        text: `value ${value} of process ${process} was ${known}, but is missing from the final read`,
      });
    }
    if (outcome !== 'acknowledged' || offset < 0) continue;
    const before = last.get(process);
    if (before !== undefined && before.offset >= offset) {
      const text = `process ${process} sent ${before.value} (offset ${before.offset}) before ${value} (offset ${offset})`;
      anomalies.push({ kind: 'nonmonotonic-send', partition, text });
    }
    last.set(process, send);
  }
  for (const value of read) {
    if (!sent.has(value))
      anomalies.push({ kind: 'invented', partition, text: `value ${value} was read but never sent` });
  }
}

/** Transaction markers and aborted records leave offset gaps, so only passing a known record counts as a skip. */
function checkReading({ partition, offsets, valueAt }: VersionOrder, reading: Reading, anomalies: Anomaly[]): void {
  const { consumer, seen } = reading;
  for (let index = 1; index < seen.length; index++) {
    const [from, to] = [seen[index - 1]!.offset, seen[index]!.offset];
    if (to <= from) {
      anomalies.push({ kind: 'nonmonotonic-poll', partition, text: `${consumer} read offset ${from}, then ${to}` });
      continue;
    }
    const skipped = offsets[firstAbove(offsets, from)];
    if (skipped !== undefined && skipped < to) {
      const text = `${consumer} went from offset ${from} to ${to}, skipping value ${valueAt.get(skipped)} at ${skipped}`;
      anomalies.push({ kind: 'poll-skip', partition, text });
    }
  }
}

/** The index of the first number above `limit` in a sorted array. */
function firstAbove(ascending: readonly number[], limit: number): number {
  let [low, high] = [0, ascending.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (ascending[middle]! > limit) high = middle;
    else low = middle + 1;
  }
  return low;
}
