import { formatTime } from '../core/time.js';
import type { ReadRecord } from './format.js';

export const FORMAT_HELP = String.raw`
Placeholders of --format, as in '%p/%o %k %s\n':
  %s or %v  value           %S or %V  value size in bytes, -1 for null
  %k        key             %K        key size in bytes, -1 for null
  %t        topic           %h        headers, as name=value,name=value
  %p        partition       %{name}   the last header with this name
  %o        offset          %T or %d  timestamp in milliseconds
  %%        a percent sign  %I        timestamp in ISO 8601
  Append {base64} or {hex} to encode a field: %s{base64}. Escapes: \n \r \t \\ \xHH.`;

type Field = (record: ReadRecord) => Uint8Array | string | number | null;

/** Literal bytes and fields, in order. */
export type Template = readonly (Uint8Array | Field)[];

const FIELDS: Readonly<Record<string, Field>> = {
  s: ({ value }) => value,
  v: ({ value }) => value,
  S: ({ value }) => value?.byteLength ?? -1,
  V: ({ value }) => value?.byteLength ?? -1,
  k: ({ key }) => key,
  K: ({ key }) => key?.byteLength ?? -1,
  t: ({ topic }) => topic,
  p: ({ partition }) => partition,
  o: ({ offset }) => offset,
  T: ({ timestampMs }) => timestampMs,
  d: ({ timestampMs }) => timestampMs,
  I: ({ timestampMs }) => formatTime(timestampMs),
  h: ({ headers }) =>
    Buffer.concat(
      headers.flatMap(({ key, value }, index) => [
        bytesOf(`${index === 0 ? '' : ','}${key}=`),
        value ?? bytesOf('NULL'),
      ]),
    ),
};

const LITERALS: Readonly<Record<string, string>> = { '\\n': '\n', '\\r': '\r', '\\t': '\t', '\\\\': '\\', '%%': '%' };
const PART = /%%|%(?:\{([^}]+)\}|(.?))(?:\{(base64|hex)\})?|\\x([0-9a-fA-F]{2})|\\.?|[^%\\]+/gsu;

/** Parses a `--format` template. Throws the result of `invalid` for an unknown placeholder or escape. */
export function parseTemplate(text: string, invalid: (problem: string) => Error): Template {
  return [...text.matchAll(PART)].map(([part, header, letter, encoding, hex]): Template[number] => {
    if (hex !== undefined) return Buffer.from(hex, 'hex');
    if (Object.hasOwn(LITERALS, part)) return bytesOf(LITERALS[part]!);
    if (part.startsWith('\\')) throw invalid(`Unknown escape ${part}; write \\\\ for a backslash.`);
    if (!part.startsWith('%')) return bytesOf(part);
    const field: Field | undefined =
      header === undefined
        ? FIELDS[letter!]
        : ({ headers }) => headers.findLast(({ key }) => key === header)?.value ?? null;
    if (field === undefined) throw invalid(`Unknown placeholder ${part}; write %% for a percent sign.`);
    return encoding === undefined ? field : (record) => bytesOf(field(record)).toString(encoding as 'base64' | 'hex');
  });
}

/** `escape` is applied to the fields, never to the literal text of the template. */
export function renderTemplate(template: Template, record: ReadRecord, escape: (field: Buffer) => Uint8Array): Buffer {
  return Buffer.concat(template.map((part) => (typeof part === 'function' ? escape(bytesOf(part(record))) : part)));
}

function bytesOf(value: ReturnType<Field>): Buffer {
  if (typeof value === 'number') return Buffer.from(String(value));
  return Buffer.from(value ?? '');
}
