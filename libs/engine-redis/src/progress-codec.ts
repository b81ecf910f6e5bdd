import type { PendingRetry, Progress } from '@trunkline/bus/engine';

const NO_PROGRESS: Progress = { finished: [], retries: [] };

/** `[position, [gap, length, …], [[distance, attempt, dueMs, failures, firstMs], …]]`; the last two may be missing. */
type EncodedProgress = readonly [number, readonly number[], readonly (readonly number[])[]];

/**
 * Encodes the progress past a position, for the lease hash. The text names the position, so it is ignored after a tool
 * has moved the group.
 */
export function encodeProgress(position: number, { finished, retries }: Progress): string {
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
  return JSON.stringify([position, ranges, encodedRetries] satisfies EncodedProgress);
}

/** `text` is empty before the first commit. */
export function decodeProgress(position: number, text: string): Progress {
  if (text === '') return NO_PROGRESS;
  const [at, ranges, encodedRetries] = JSON.parse(text) as EncodedProgress;
  if (at !== position) return NO_PROGRESS;
  const finished: { from: number; until: number }[] = [];
  let last = position;
  for (let index = 0; index + 1 < ranges.length; index += 2) {
    const from = last + ranges[index]!;
    last = from + ranges[index + 1]!;
    finished.push({ from, until: last });
  }
  return { finished, retries: encodedRetries.map((numbers) => retryOf(position, numbers)) };
}

function retryOf(position: number, numbers: readonly number[]): PendingRetry {
  const [distance = 0, attempt = 1, dueMs = 0, count, firstMs = 0] = numbers;
  return { offset: position + distance, attempt, dueMs, ...(count !== undefined && { failures: { count, firstMs } }) };
}
