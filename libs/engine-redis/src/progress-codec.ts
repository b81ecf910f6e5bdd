import { type PendingRetry, type Progress, type ProgressSummary, needsSummary } from '@trunkline/bus/engine';

const NO_PROGRESS: Progress = { finished: [], retries: [] };

/** `[position, [gap, length, …], [[distance, attempt, dueMs, failures, firstMs], …]]`; the last two may be missing. */
type EncodedProgress = readonly [number, readonly number[], readonly (readonly number[])[], EncodedSummary?];
/** `[finishedCount, until, [[offset, keyHash], …]]`, with a hash for each blocked key. */
type EncodedSummary = readonly [number, number, readonly (readonly number[])[]];

/**
 * Encodes the progress past a position, for the lease hash. The text names the position, so it is ignored after a tool
 * has moved the group.
 */
export function encodeProgress(position: number, progress: Progress): string {
  const { finished, retries, summary } = progress;
  const ranges: number[] = [];
  let last = position;
  for (const { from, until } of finished) {
    ranges.push(from - last, until - from);
    last = until;
  }
  const encodedRetries = retries.map(({ offset, attempt, dueMs, failures }) => {
    const numbers = [offset - position, attempt, Math.ceil(dueMs)];
    return failures === undefined ? numbers : [...numbers, failures.count, Math.ceil(failures.firstMs)];
  });
  const listed = [position, ranges, encodedRetries] as const;
  const encoded: EncodedProgress = needsSummary(progress) ? [...listed, encodeSummary(summary!)] : listed;
  return JSON.stringify(encoded);
}

/** `text` is empty before the first commit. */
export function decodeProgress(position: number, text: string): Progress {
  if (text === '') return NO_PROGRESS;
  const [at, ranges, encodedRetries, summary] = JSON.parse(text) as EncodedProgress;
  if (at !== position) return NO_PROGRESS;
  const finished: { from: number; until: number }[] = [];
  let last = position;
  for (let index = 0; index + 1 < ranges.length; index += 2) {
    const from = last + ranges[index]!;
    last = from + ranges[index + 1]!;
    finished.push({ from, until: last });
  }
  const retries = encodedRetries.map((numbers) => retryOf(position, numbers));
  return { finished, retries, ...(summary !== undefined && { summary: decodeSummary(summary) }) };
}

function encodeSummary({ finishedCount, until, unfinished }: ProgressSummary): EncodedSummary {
  return [
    finishedCount,
    until,
    unfinished.map(({ offset, keyHash }) => (keyHash === undefined ? [offset] : [offset, keyHash])),
  ];
}

function decodeSummary([finishedCount, until, messages]: EncodedSummary): ProgressSummary {
  const unfinished = messages.map(([offset = 0, keyHash]) =>
    keyHash === undefined ? { offset, blocksKey: false } : { offset, blocksKey: true, keyHash },
  );
  return { until, unfinished, finishedCount };
}

function retryOf(position: number, numbers: readonly number[]): PendingRetry {
  const [distance = 0, attempt = 1, dueMs = 0, count, firstMs = 0] = numbers;
  return { offset: position + distance, attempt, dueMs, ...(count !== undefined && { failures: { count, firstMs } }) };
}
