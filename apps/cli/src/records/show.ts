import type { FetchedRecord } from '@trunkline/client';
import { prettyJson } from '../core/json.js';
import { payloadText, textOf } from '../core/payload.js';
import { plainText } from '../core/table.js';
import { showTime } from '../core/time.js';

/** What is shown of a message, of a cluster or of Redis. */
export interface ReadRecord extends Pick<
  FetchedRecord,
  'topic' | 'partition' | 'timestampMs' | 'key' | 'value' | 'headers'
> {
  readonly offset: number;
}

/** A message as it is printed. Bytes that are no text are `base64:...`; null is a tombstone, or a missing key. */
export interface ShownRecord {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly time: string;
  readonly key: string | null;
  readonly value: string | null;
  /** In their order; names may repeat. */
  readonly headers: readonly { readonly key: string; readonly value: string | null }[];
}

export function shownRecord(record: ReadRecord): ShownRecord {
  const { topic, partition, offset, timestampMs, key, value, headers } = record;
  return {
    topic,
    partition,
    offset,
    time: showTime(timestampMs),
    key: payloadText(key),
    value: payloadText(value),
    headers: headers.map((header) => ({ key: header.key, value: payloadText(header.value) })),
  };
}

export interface RecordStyle {
  readonly pretty?: boolean;
  readonly headers?: boolean;
}

/** `partition/offset time key value`, and below it what else was asked for. */
export function recordText(record: ShownRecord, { pretty = false, headers = false }: RecordStyle): string {
  const { partition, offset, time, key, value } = record;
  const said = value === null ? '(tombstone)' : plainText(pretty ? prettyJson(value) : value, true);
  const place = `${partition}/${offset}  ${time}  ${key === null ? '-' : plainText(key)}`;
  const lines = headers ? record.headers.map((header) => `  ${plainText(`${header.key}: ${header.value ?? ''}`)}`) : [];
  return pretty || lines.length > 0 ? [place, ...lines, said].join('\n') : `${place}  ${said}`;
}

/** Whether a record has this key. */
export function hasKey(record: ReadRecord, key: string | undefined): boolean {
  return key === undefined || (record.key !== null && textOf(record.key) === key);
}
