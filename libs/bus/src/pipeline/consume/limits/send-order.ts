import type { Message } from '../../../core/messages/message.js';

/** Orders jobs in the same way in every process, however often they have gone back to the store. */
export type SendOrder = Pick<Message, 'timestampMs' | 'offset'>;

/** How many of the sorted jobs were sent before this one. */
export function countEarlier(sorted: readonly SendOrder[], { timestampMs, offset }: SendOrder): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    const other = sorted[middle]!;
    if ((other.timestampMs - timestampMs || other.offset - offset) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}
