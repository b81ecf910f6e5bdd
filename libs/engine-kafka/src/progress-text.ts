import type { PendingRetry, Progress } from '@trunkline/bus';
import { METADATA_MAX, NAME, partsOf } from './mark.js';

/** Of what there is room for, at most this part is for what is finished, as long as something waits for another attempt. */
const FINISHED_PART = 0.75;
/** The longest that stands around the numbers. */
const AROUND = `${NAME} at=${Number.MAX_SAFE_INTEGER} done= again=.`.length;
export const NO_PROGRESS: Progress = { finished: [], retries: [] };

/**
 * `words` of a mark, and after them what is known behind the position that they stand beside. It names that position: beside
 * another one, where a tool has put it, it says nothing. What does not fit is left out, and merely comes again.
 */
export function withProgress(words: string, position: number, { finished, retries }: Progress): string {
  if (finished.length === 0 && retries.length === 0) return words;
  const room = METADATA_MAX - words.length - AROUND;
  const done = finishedText(position, finished, retries.length === 0 ? room : Math.floor(room * FINISHED_PART));
  const again = retriesText(position, retries, room - done.length);
  const parts = [words === '' ? NAME : words, `at=${position}`];
  if (done !== '') parts.push(`done=${done}`);
  if (again !== '') parts.push(`again=${again}`);
  return `${parts.join(' ')}.`; // What was cut off on its way has no full stop.
}

/** What `metadata` says of the messages behind `position`. That of others, or damaged, says nothing. */
export function progressOf(position: number, metadata: string): Progress {
  const { at, done = '', again = '' } = partsOf(metadata);
  if (at === undefined || Number(at) !== position) return NO_PROGRESS;
  const finished = finishedOf(position, numbersOf(done));
  const retries = retriesOf(position, numbersOf(again));
  return finished === undefined || retries === undefined ? NO_PROGRESS : { finished, retries };
}

/** For each range how much lies between it and the one before, and its length. */
function finishedText(position: number, finished: Progress['finished'], lengthMax: number): string {
  let text = '';
  let last = position;
  for (const { from, until } of finished) {
    const next = textOfNumbers(from - last, until - from);
    if (text.length + next.length > lengthMax) break;
    text += next;
    last = until;
  }
  return text;
}

function finishedOf(position: number, numbers: readonly number[] | undefined): Progress['finished'] | undefined {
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

/** Numbers of a retry: its distance from the one before, attempt, failures (0: none known, else one more), two times. */
const RETRY_NUMBERS = 5;

/** First the earliest time of all, from which the others are counted. */
function retriesText(position: number, retries: Progress['retries'], lengthMax: number): string {
  const times = retries.flatMap(({ dueMs, failures }) => [dueMs, failures?.firstMs ?? dueMs]);
  const startMs = Math.floor(times.reduce((earliest, time) => Math.min(earliest, time), Infinity));
  let text = '';
  let last = position;
  for (const { offset, attempt, dueMs, failures } of retries) {
    const firstMs = failures?.firstMs ?? startMs;
    const count = failures === undefined ? 0 : failures.count + 1;
    const next = textOfNumbers(
      offset - last,
      attempt,
      count,
      Math.floor(firstMs) - startMs,
      Math.ceil(dueMs) - startMs,
    );
    const before = text === '' ? textOfNumbers(startMs) : text;
    if (before.length + next.length > lengthMax) break;
    text = before + next;
    last = offset;
  }
  return text;
}

function retriesOf(position: number, numbers: readonly number[] | undefined): Progress['retries'] | undefined {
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

/** Whole numbers from 0 on, as in source maps: 5 bits a character, the lowest first, and one that says that more follow. */
function textOfNumbers(...numbers: readonly number[]): string {
  let text = '';
  for (let rest of numbers) {
    for (; rest >= BASE; rest = Math.floor(rest / BASE)) text += DIGITS[BASE + (rest % BASE)];
    text += DIGITS[rest];
  }
  return text;
}

/** Undefined when the last one has no end. */
function numbersOf(text: string): readonly number[] | undefined {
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
