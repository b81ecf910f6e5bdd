import type { StoredRecord } from './replica-reader.js';

/** A write to a compacted partition. A null value is a tombstone; other values are unique. */
export interface KeyedWrite {
  readonly key: string;
  readonly value: string | null;
  /** Undefined unless the write was acknowledged. Such a write may or may not be in the log. */
  offset: number | undefined;
}

/** The writes to one compacted partition, and what each replica holds at the end. */
export interface CompactionHistory {
  readonly writes: readonly KeyedWrite[];
  readonly replicas: readonly { readonly name: string; readonly records: readonly StoredRecord[] }[];
}

/**
 * - `lost-latest`: a replica lacks the latest acknowledged value of a key
 * - `resurrected`: a replica's last record of a deleted key is an older value
 * - `invented`: a replica holds a record that was not written, or not at that offset
 */
export interface CompactionAnomaly {
  readonly kind: 'lost-latest' | 'resurrected' | 'invented';
  readonly text: string;
}

export function findCompactionAnomalies({ writes, replicas }: CompactionHistory): CompactionAnomaly[] {
  const writesByKey = new Map<string | null, KeyedWrite[]>();
  for (const write of writes) writesByKey.set(write.key, [...(writesByKey.get(write.key) ?? []), write]);
  const anomalies: CompactionAnomaly[] = [];
  for (const { name, records } of replicas) {
    for (const { key, value, offset } of records) {
      if (writesByKey.get(key)?.some((write) => write.value === value && (write.offset ?? offset) === offset)) continue;
      anomalies.push({ kind: 'invented', text: `${name} has ${key}=${value} at offset ${offset}` });
    }
    const lastRecords = new Map(records.map((record) => [record.key, record]));
    for (const [key, keyWrites] of writesByKey) {
      const latest = keyWrites.findLast(({ offset }) => offset !== undefined);
      const last = lastRecords.get(key);
      if (latest === undefined || (last !== undefined && last.offset >= latest.offset!)) continue;
      // A tombstone expires, so a key that may have been deleted last needs no record.
      const mayBeDeleted = keyWrites.slice(keyWrites.indexOf(latest)).some(({ value }) => value === null);
      if (mayBeDeleted && (last?.value ?? null) === null) continue;
      const found = last === undefined ? 'no record' : `${last.value} at offset ${last.offset}`;
      const text = `${key}=${latest.value} was acknowledged at offset ${latest.offset}, but ${name} has ${found}`;
      anomalies.push({ kind: latest.value === null ? 'resurrected' : 'lost-latest', text });
    }
  }
  return anomalies;
}

/** The number of acknowledged writes that are gone from every replica. */
export function removedWrites({ writes, replicas }: CompactionHistory): number {
  const kept = new Set(replicas.flatMap(({ records }) => records.map(({ offset }) => offset)));
  return writes.filter(({ offset }) => offset !== undefined && !kept.has(offset)).length;
}
