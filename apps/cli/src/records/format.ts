import type { FetchedRecord } from '@trunkline/kafka-client';
import { prettyJson } from '../core/json.js';
import { headersByName, payloadText, shownVersion, textOf, versionLabel } from '../core/payload.js';
import { escapeControls } from '../core/table.js';
import { formatTime } from '../core/time.js';

/** A message read from a Kafka-protocol cluster or from Redis. */
export interface ReadRecord extends Pick<
  FetchedRecord,
  'topic' | 'partition' | 'timestampMs' | 'key' | 'value' | 'headers'
> {
  readonly offset: number;
  /** Why the value is missing, if it must not be shown. */
  readonly hidden?: string | undefined;
}

/** A message as it is printed. Bytes that are not UTF-8 become `base64:...`. Null is a tombstone or a missing key. */
export interface RecordView {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly time: string;
  readonly key: string | null;
  readonly value: string | null;
  /** Why `value` is null although the message is not a tombstone. */
  readonly hidden?: string;
  /** The version of the value. Absent for version 1. */
  readonly version?: number;
  /** In their original order. Names may repeat. */
  readonly headers: readonly { readonly key: string; readonly value: string | null }[];
}

export function toRecordView(record: ReadRecord): RecordView {
  const { topic, partition, offset, timestampMs, key, value, headers, hidden } = record;
  const version = shownVersion(headersByName(headers));
  return {
    topic,
    partition,
    offset,
    time: formatTime(timestampMs),
    key: payloadText(key),
    value: payloadText(value),
    ...(hidden !== undefined && { hidden }),
    ...(version !== undefined && { version }),
    headers: headers.map((header) => ({ key: header.key, value: payloadText(header.value) })),
  };
}

export interface RecordStyle {
  readonly pretty?: boolean;
  readonly headers?: boolean;
}

/** Formats a message as `partition/offset time key value`. Headers and indented values go on the following lines. */
export function formatRecord(record: RecordView, { pretty = false, headers = false }: RecordStyle): string {
  const { partition, offset, time, key, value, hidden } = record;
  const valueText =
    value === null
      ? `(${hidden === undefined ? 'tombstone' : `hidden: ${hidden}`})`
      : versionLabel(record.version) + escapeControls(pretty ? prettyJson(value) : value, true);
  const topicPartition = `${partition}/${offset}  ${time}  ${key === null ? '-' : escapeControls(key)}`;
  const lines = headers
    ? record.headers.map((header) => `  ${escapeControls(`${header.key}: ${header.value ?? ''}`)}`)
    : [];
  return pretty || lines.length > 0
    ? [topicPartition, ...lines, valueText].join('\n')
    : `${topicPartition}  ${valueText}`;
}

/** Whether a record has this key. An undefined key matches every record. */
export function hasKey(record: ReadRecord, key: string | undefined): boolean {
  return key === undefined || (record.key !== null && textOf(record.key) === key);
}
