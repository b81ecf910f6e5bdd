import type { PendingRetry, Progress } from '@trunkline/bus/engine';
import { MAX_METADATA_LENGTH, PREFIX, metadataFields } from './crash-record.js';

/** If there are retries to record, finished ranges get at most this share of the available length. */
const FINISHED_SHARE = 0.75;
/** The maximum length of the text around the encoded numbers. */
const FRAMING_LENGTH = `${PREFIX} at=${Number.MAX_SAFE_INTEGER} done= again=.`.length;
export const NO_PROGRESS: Progress = { finished: [], retries: [] };

/**
 * Appends the progress past `position` to `prefix`, an encoded crash record. The text names the position, so it is
 * ignored after a tool has reset the group's offset. Entries that do not fit are omitted; their messages are
 * redelivered.
 */
export function withProgress(prefix: string, position: number, { finished, retries }: Progress): string {
  if (finished.length === 0 && retries.length === 0) return prefix;
  const available = MAX_METADATA_LENGTH - prefix.length - FRAMING_LENGTH;
  const done = encodeFinished(
    position,
    finished,
    retries.length === 0 ? available : Math.floor(available * FINISHED_SHARE),
  );
  const again = encodeRetries(position, retries, available - done.length);
  const fields = [prefix === '' ? PREFIX : prefix, `at=${position}`];
  if (done !== '') fields.push(`done=${done}`);
  if (again !== '') fields.push(`again=${again}`);
  return `${fields.join(' ')}.`; // The final dot reveals truncation.
}

/** Decodes the progress past `position`. Foreign or malformed metadata has none. */
export function decodeProgress(position: number, metadata: string): Progress {
  const { at, done = '', again = '' } = metadataFields(metadata);
  if (at === undefined || Number(at) !== position) return NO_PROGRESS;
  const finished = decodeFinished(position, decodeNumbers(done));
  const retries = decodeRetries(position, decodeNumbers(again));
  return finished === undefined || retries === undefined ? NO_PROGRESS : { finished, retries };
}

/** Encodes each range as its gap from the previous range, and its length. */
function encodeFinished(position: number, finished: Progress['finished'], maxLength: number): string {
  let text = '';
  let last = position;
  for (const { from, until } of finished) {
    const next = encodeNumbers(from - last, until - from);
    if (text.length + next.length > maxLength) break;
    text += next;
    last = until;
  }
  return text;
}

function decodeFinished(position: number, numbers: readonly number[] | undefined): Progress['finished'] | undefined {
  if (numbers === undefined || numbers.length % 2 !== 0) return undefined;
  const finished: { from: number; until: number }[] = [];
  let last = position;
  for (let at = 0; at < numbers.length; at += 2) {
    const from = last + numbers[at]!;
    last = from + numbers[at + 1]!;
    finished.push({ from, until: last });
  }
  return Number.isSafeInteger(last) ? finished : undefined;
}

/**
 * A retry is encoded as: distance from the previous one, attempt, failures + 1 (0: unknown), first failure time, due
 * time.
 */
const RETRY_NUMBERS = 5;

/** The text starts with the earliest time. All other times are relative to it. */
function encodeRetries(position: number, retries: Progress['retries'], maxLength: number): string {
  const times = retries.flatMap(({ dueMs, failures }) => [dueMs, failures?.firstMs ?? dueMs]);
  const startMs = Math.floor(times.reduce((earliest, time) => Math.min(earliest, time), Infinity));
  let text = '';
  let last = position;
  for (const { offset, attempt, dueMs, failures } of retries) {
    const firstMs = failures?.firstMs ?? startMs;
    const count = failures === undefined ? 0 : failures.count + 1;
    const next = encodeNumbers(
      offset - last,
      attempt,
      count,
      Math.floor(firstMs) - startMs,
      Math.ceil(dueMs) - startMs,
    );
    const before = text === '' ? encodeNumbers(startMs) : text;
    if (before.length + next.length > maxLength) break;
    text = before + next;
    last = offset;
  }
  return text;
}

function decodeRetries(position: number, numbers: readonly number[] | undefined): Progress['retries'] | undefined {
  if (numbers?.length === 0) return [];
  if (numbers === undefined || numbers.length % RETRY_NUMBERS !== 1) return undefined;
  const retries: PendingRetry[] = [];
  const startMs = numbers[0]!;
  let offset = position;
  for (let at = 1; at < numbers.length; at += RETRY_NUMBERS) {
    const [distance = 0, attempt = 1, count = 0, firstMs = 0, dueMs = 0] = numbers.slice(at, at + RETRY_NUMBERS);
    offset += distance;
    const failures = count > 0 && { failures: { count: count - 1, firstMs: startMs + firstMs } };
    retries.push({ offset, attempt, dueMs: startMs + dueMs, ...failures });
  }
  return Number.isSafeInteger(offset) ? retries : undefined;
}

const DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
const BASE = 32;

/** Encodes non-negative integers as base64 VLQ: five bits per character, lowest first, plus a continuation bit. */
function encodeNumbers(...numbers: readonly number[]): string {
  let text = '';
  for (let rest of numbers) {
    for (; rest >= BASE; rest = Math.floor(rest / BASE)) text += DIGITS[BASE + (rest % BASE)];
    text += DIGITS[rest];
  }
  return text;
}

/** Returns undefined if the last number is incomplete. */
function decodeNumbers(text: string): readonly number[] | undefined {
  const numbers: number[] = [];
  let [number, unit] = [0, 1];
  for (const digit of text) {
    const value = DIGITS.indexOf(digit);
    number += (value % BASE) * unit;
    unit *= BASE;
    if (value >= BASE) continue;
    numbers.push(number);
    [number, unit] = [0, 1];
  }
  return unit === 1 ? numbers : undefined;
}
