import type { HeaderList } from '../core/payload.js';
import { CliError } from '../core/errors.js';
import { isRecord } from '../core/json.js';
import { textOf } from '../core/payload.js';
import type { ReadRecord } from './format.js';

/** UTF-8 is a string and other bytes are an object, so no text can be mistaken for encoded bytes. */
type ExportedBytes = string | { readonly base64: string } | null;

export interface ImportedRecord {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: HeaderList;
  readonly partition?: number;
  readonly timestampMs?: number;
}

const FIELDS = ['topic', 'partition', 'offset', 'timestamp', 'key', 'value', 'headers'];

/** One line of `--export`, without its line ending. */
export function exportRecord({ topic, partition, offset, timestampMs, key, value, headers }: ReadRecord): string {
  const line = JSON.stringify({
    topic,
    partition,
    offset,
    timestamp: timestampMs,
    key: exportBytes(key),
    value: exportBytes(value),
    headers: headers.map((header) => ({ key: header.key, value: exportBytes(header.value) })),
  });
  // An ASCII file survives shells and editors that change the encoding, and is safe to print on a terminal.
  return line.replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** Whether a parsed line has exactly the fields that `--export` writes. */
export function isExportedRecord(value: unknown): boolean {
  return isRecord(value) && Object.keys(value).join() === FIELDS.join();
}

/** Reads a parsed line of `--export`. Only `value` is required. */
export function importRecord(record: unknown): ImportedRecord {
  if (!isRecord(record)) throw new CliError('expected an object, as written by "trunkline consume --export"');
  const unknown = Object.keys(record).find((field) => !FIELDS.includes(field));
  if (unknown !== undefined) {
    throw new CliError(`unknown field ${JSON.stringify(unknown)}; expected the output of "trunkline consume --export"`);
  }
  const { key = null, value, headers = [], partition, timestamp } = record;
  if (!Array.isArray(headers)) throw new CliError('"headers" must be an array of { "key", "value" }');
  return {
    key: importBytes(key, '"key"'),
    value: importBytes(value, '"value"'),
    headers: headers.map(importHeader),
    ...(partition !== undefined && { partition: importInteger(partition, 'partition', 0) }),
    ...(timestamp !== undefined && { timestampMs: importInteger(timestamp, 'timestamp', -1) }),
  };
}

function exportBytes(bytes: Uint8Array | null): ExportedBytes {
  return bytes === null ? null : (textOf(bytes) ?? { base64: bytes.toBase64() });
}

function importBytes(value: unknown, field: string): Uint8Array | null {
  if (value === null) return null;
  if (typeof value === 'string') return Buffer.from(value);
  if (!isRecord(value) || typeof value['base64'] !== 'string' || Object.keys(value).length > 1) {
    throw new CliError(`${field} must be a string, null or { "base64": "..." }`);
  }
  const bytes = Buffer.from(value['base64'], 'base64');
  // Buffer skips invalid characters instead of rejecting them.
  if (bytes.toString('base64') !== value['base64']) throw new CliError(`${field} is not valid base64`);
  return bytes;
}

function importHeader(header: unknown): HeaderList[number] {
  if (!isRecord(header) || typeof header['key'] !== 'string') throw new CliError('each header needs a string "key"');
  return { key: header['key'], value: importBytes(header['value'], `header ${JSON.stringify(header['key'])}`) };
}

function importInteger(value: unknown, field: string, min: number): number {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= min) return value;
  throw new CliError(`"${field}" must be an integer of at least ${min}`);
}
