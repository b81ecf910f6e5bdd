import { type PendingRetry, type Progress, needsSummary } from '@trunkline/bus/engine';
import { MAX_METADATA_LENGTH, PREFIX, metadataFields } from './crash-record.js';
import { decodeSummary, encodeSummary } from './summary-codec.js';
import { decodeNumbers, encodeNumbers } from './vlq.js';

/** If there are retries to record, finished ranges get at most this share of the available length. */
const FINISHED_SHARE = 0.75;
/** The maximum length of the text around the encoded numbers. */
const FRAMING_LENGTH = `${PREFIX} at=${Number.MAX_SAFE_INTEGER} done= again=.`.length;
/**
 * The space for finished ranges in a commit that also has a summary. The ranges then matter only after a change of the
 * handler's `order`, when they are few.
 */
const MAX_RANGES_LENGTH_WITH_SUMMARY = 512;
export const NO_PROGRESS: Progress = { finished: [], retries: [] };

/**
 * Appends the progress past `position` to `prefix`, an encoded crash record. The text names the position, so it is
 * ignored after a tool has reset the group's offset. Entries that do not fit are omitted; their messages are
 * redelivered.
 *
 * The summary is written only if the ranges do not suffice. A leading zero of the position marks a commit that has a
 * `leaderEpoch`.
 */
export function withProgress(prefix: string, position: number, progress: Progress, leaderEpoch = -1): string {
  const { finished, retries, summary, importedUntil } = progress;
  if (finished.length === 0 && retries.length === 0 && summary === undefined) return prefix;
  const journal = importedUntil === undefined ? '' : ` journal=${importedUntil}:${countOffsets(finished)}`;
  let available = MAX_METADATA_LENGTH - prefix.length - FRAMING_LENGTH - journal.length;
  const share = retries.length === 0 ? 1 : FINISHED_SHARE;
  let done = encodeFinished(position, finished, available * share);
  let open = '';
  if (summary !== undefined && (!done.isComplete || needsSummary(progress))) {
    available -= ' open='.length;
    open = encodeSummary(position, summary, available);
    available -= open.length;
    done = encodeFinished(position, finished, Math.min(available / 4, MAX_RANGES_LENGTH_WITH_SUMMARY));
  }
  const again = encodeRetries(position, retries, available - done.text.length);
  const fields = [prefix === '' ? PREFIX : prefix, `at=${leaderEpoch < 0 ? '' : '0'}${position}`];
  if (done.text !== '') fields.push(`done=${done.text}`);
  if (again !== '') fields.push(`again=${again}`);
  if (open !== '') fields.push(`open=${open}`);
  return `${fields.join(' ')}${journal}.`; // The final dot reveals truncation.
}

/**
 * The metadata of a commit, or none if it has lost the leader epoch that it was written with. MirrorMaker copies commits
 * that way, and their metadata refers to the offsets of another log.
 */
export function ownMetadata(commit?: { readonly metadata: string; readonly leaderEpoch?: number | undefined }): string {
  const { metadata = '', leaderEpoch = -1 } = commit ?? {};
  return leaderEpoch < 0 && /^0\d/.test(metadataFields(metadata)['at'] ?? '') ? '' : metadata;
}

/** Decodes the progress past `position`. Foreign or malformed metadata has none. */
export function decodeProgress(position: number, metadata: string): Progress {
  const { at, done = '', again = '', open = '', journal } = metadataFields(metadata);
  if (at === undefined || Number(at) !== position) return NO_PROGRESS;
  const finished = decodeFinished(position, decodeNumbers(done));
  const retries = decodeRetries(position, decodeNumbers(again));
  if (finished === undefined || retries === undefined) return NO_PROGRESS;
  const summary = decodeSummary(position, open);
  if (journal === undefined) return { finished, retries, ...(summary !== undefined && { summary }) };
  // A commit that refers to a journal may omit ranges. A summary without messages then supplies the finished count for
  // the group's lag.
  const [importedUntil = 0, finishedCount = 0] = journal.split(':').map(Number);
  return { finished, retries, importedUntil, summary: summary ?? { until: position, unfinished: [], finishedCount } };
}

function countOffsets(ranges: Progress['finished']): number {
  return ranges.reduce((sum, { from, until }) => sum + until - from, 0);
}

/** Encodes each range as its gap from the previous range, and its length. */
function encodeFinished(
  position: number,
  finished: Progress['finished'],
  maxLength: number,
): { readonly text: string; readonly isComplete: boolean } {
  let text = '';
  let last = position;
  for (const { from, until } of finished) {
    const next = encodeNumbers(from - last, until - from);
    if (text.length + next.length > maxLength) return { text, isComplete: false };
    text += next;
    last = until;
  }
  return { text, isComplete: true };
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

/** Encodes as many retries as fit. The text starts with the earliest time, and all other times are relative to that. */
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
