import type { ProgressSummary, UnfinishedMessage } from '@trunkline/bus/engine';
import { decodeNumbers, encodeNumbers } from './vlq.js';

/**
 * Each unfinished message is encoded as one number: its distance from the previous one times `KINDS`, plus its kind.
 * For `KEY_WITH_HASH`, the key's hash follows.
 */
const [SINGLE, KEY, KEY_WITH_HASH, KINDS] = [0, 1, 2, 3];
/** The maximum length of the two leading numbers, and of a hash. */
const HEADER_LENGTH = 22;
const HASH_LENGTH = 7;
/**
 * The characters that a commit has for the unfinished messages, even if its crash record lists all its started offsets.
 */
const RESERVED_LENGTH = 3_200;

/** How many unfinished messages always fit into a commit's summary, however they are spread over `span` offsets. */
export function summaryCapacity(span: number): number {
  let capacity = 1;
  for (let digits = 1; digits <= HEADER_LENGTH / 2; digits++) {
    // Each character that a message takes beyond `digits` uses up at least this much of the span.
    const distance = Math.floor(32 ** digits / KINDS);
    capacity = Math.max(capacity, Math.floor((RESERVED_LENGTH - span / distance) / digits));
  }
  return capacity;
}

/**
 * Encodes the end, the finished count and the unfinished messages. The hashes get half of the space that remains. If even
 * the offsets do not fit, the summary ends early.
 */
export function encodeSummary(position: number, summary: ProgressSummary, maxLength: number): string {
  const { unfinished } = summary;
  const encode = ({ offset, blocksKey, keyHash }: UnfinishedMessage, index: number, hasSpace: boolean): string => {
    const distance = KINDS * (offset - (unfinished[index - 1]?.offset ?? position));
    if (keyHash !== undefined && (hasSpace || offset === position))
      return encodeNumbers(distance + KEY_WITH_HASH, keyHash);
    return encodeNumbers(distance + (blocksKey ? KEY : SINGLE));
  };
  const available = maxLength - HEADER_LENGTH;
  const required = unfinished.reduce((sum, message, index) => sum + encode(message, index, false).length, 0);
  let hashes = Math.floor((available - required) / 2 / HASH_LENGTH);
  let { until } = summary;
  let text = '';
  for (const [index, message] of unfinished.entries()) {
    const next = encode(message, index, hashes > 0);
    if (message.keyHash !== undefined) hashes -= 1;
    if (text.length + next.length > available) {
      until = message.offset;
      break;
    }
    text += next;
  }
  return encodeNumbers(until - position, summary.finishedCount) + text;
}

/** Returns undefined for malformed text. */
export function decodeSummary(position: number, text: string): ProgressSummary | undefined {
  const numbers = decodeNumbers(text);
  if (numbers === undefined || numbers.length < 2 || !numbers.every(Number.isSafeInteger)) return undefined;
  const unfinished: UnfinishedMessage[] = [];
  let offset = position;
  for (let at = 2; at < numbers.length; at++) {
    const kind = numbers[at]! % KINDS;
    offset += Math.floor(numbers[at]! / KINDS);
    const keyHash = kind === KEY_WITH_HASH ? numbers[++at] : undefined;
    if (at === numbers.length) return undefined;
    unfinished.push({ offset, blocksKey: kind !== SINGLE, ...(keyHash !== undefined && { keyHash }) });
  }
  return { until: position + numbers[0]!, unfinished, finishedCount: numbers[1]! };
}
