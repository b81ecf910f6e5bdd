import type { ApiError } from '@trunkline/kernel';
import { headerNameBytes } from './header-names.js';
import { NamedHeaders, matchesAt } from './named-headers.js';
import type { RecordBatch } from './record-batch.js';
import { RecordCursor } from './record-cursor.js';
import { VarintReader } from './varint.js';

/** A check of the produced records that have one of some headers. */
export interface HeaderScreen {
  readonly names: readonly string[];
  /** Returns the error if the record must be rejected. */
  check(headers: ReadonlyMap<string, Uint8Array>): ApiError | undefined;
}

/** The first record that the screen rejects. It allocates nothing for a record without the screen's headers. */
export function firstRejected(
  batch: RecordBatch,
  records: Uint8Array,
  screen: HeaderScreen,
): { readonly batchIndex: number; readonly error: ApiError } | undefined {
  const names = screen.names.map(headerNameBytes);
  const cursor = new RecordCursor(batch, records);
  const reader = new VarintReader(records, 0, records.byteLength);
  for (let batchIndex = 0; cursor.next(); batchIndex++) {
    if (!hasAny(reader, cursor.headersAt, names)) continue;
    const error = screen.check(new NamedHeaders(records, cursor.headersAt, cursor.end));
    if (error !== undefined) return { batchIndex, error };
  }
  return undefined;
}

function hasAny(reader: VarintReader, headersAt: number, names: readonly Uint8Array[]): boolean {
  for (let left = reader.varintAt(headersAt); left > 0; left--) {
    const nameBytes = reader.varint();
    for (const name of names) if (name.length === nameBytes && matchesAt(reader.bytes, reader.at, name)) return true;
    const valueBytes = reader.varintAt(reader.at + nameBytes);
    reader.at += Math.max(0, valueBytes);
  }
  return false;
}
