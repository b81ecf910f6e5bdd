import type { TimeRange } from '@trunkline/bus/engine';
import { HttpError } from '../core/route.js';

/** `name=value`, or only `name`, which matches if the header or field exists. */
export interface NamedValue {
  readonly name: string;
  readonly value: string | undefined;
}

/** All conditions must hold. They are case-sensitive. */
export interface MessageFilter extends TimeRange {
  /** The id of the message or of its tracked job. */
  readonly id?: string | undefined;
  readonly key?: string | undefined;
  readonly headers?: readonly NamedValue[];
  /** Each name is a dotted path into a JSON or protobuf payload. */
  readonly fields?: readonly NamedValue[];
  /** Occurs in the key, a header value or the payload. */
  readonly text?: string | undefined;
}

const MAX_VALUE_LENGTH = 1_024;
const MAX_CONDITIONS = 8;
const MAX_DATE_MS = 8.64e15;

export function parseFilter(query: URLSearchParams): MessageFilter {
  const [sinceMs, untilMs] = [timeParam(query, 'since'), timeParam(query, 'until')];
  if (sinceMs !== undefined && untilMs !== undefined && sinceMs >= untilMs) {
    throw new HttpError(400, 'since must be earlier than until.');
  }
  const fields = namedValues(query, 'field');
  if (fields.some(({ name }) => name.split('.').includes(''))) {
    throw new HttpError(400, 'field must be a dotted path with an optional value, such as customer.id=7.');
  }
  const [id, key, text] = [textParam(query, 'id'), textParam(query, 'key'), textParam(query, 'text')];
  return { id, key, text, headers: namedValues(query, 'header'), fields, sinceMs, untilMs };
}

/** An empty parameter counts as absent. */
export function textParam(query: URLSearchParams, name: string): string | undefined {
  return checkLength(name, query.get(name) ?? '') || undefined;
}

export function channelParam(query: URLSearchParams): string | undefined {
  const channel = textParam(query, 'channel');
  if (channel === undefined || /^[a-zA-Z0-9._-]{1,249}$/.test(channel)) return channel;
  throw new HttpError(400, 'channel must have 1 to 249 characters from a-z A-Z 0-9 . _ -');
}

export function integerParam(query: URLSearchParams, name: string, min: number, max: number): number | undefined {
  const text = textParam(query, name);
  if (text === undefined) return undefined;
  if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
  throw new HttpError(400, `${name} must be an integer from ${min} to ${max}.`);
}

/** Milliseconds since the epoch, or ISO 8601 with a time zone. */
export function timeParam(query: URLSearchParams, name: string): number | undefined {
  const text = textParam(query, name);
  if (text === undefined) return undefined;
  const isIso = /^\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d)$/.test(text);
  const timeMs = isIso ? Date.parse(text) : /^\d+$/.test(text) ? Number(text) : Number.NaN;
  if (timeMs >= 0 && timeMs <= MAX_DATE_MS) return timeMs;
  throw new HttpError(400, `${name} must be milliseconds since 1970 or a time such as 2025-01-31T12:00:00Z.`);
}

function namedValues(query: URLSearchParams, param: string): readonly NamedValue[] {
  const texts = query.getAll(param).filter((text) => checkLength(param, text) !== '');
  if (texts.length > MAX_CONDITIONS) throw new HttpError(400, `${param} may be given at most ${MAX_CONDITIONS} times.`);
  return texts.map((text) => {
    const at = text.indexOf('=');
    if (at === 0) throw new HttpError(400, `${param} must be a name, or name=value.`);
    return at === -1 ? { name: text, value: undefined } : { name: text.slice(0, at), value: text.slice(at + 1) };
  });
}

function checkLength(name: string, text: string): string {
  if (text.length <= MAX_VALUE_LENGTH) return text;
  throw new HttpError(400, `${name} must have at most ${MAX_VALUE_LENGTH} characters.`);
}
