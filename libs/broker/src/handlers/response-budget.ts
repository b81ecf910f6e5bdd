import { ApiError } from '@trunkline/kernel';

const RESPONSE_BYTES_MAX = 64 * 1024 * 1024;
const REPEATED_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Bounds one response of an API in which a few bytes of request can name megabytes of state. Items that the request
 * names more than once have a much smaller allowance, because no client needs them twice.
 */
export class ResponseBudget {
  readonly #seen = new Set<unknown>();
  #bytes = 0;
  #repeatedBytes = 0;
  #error: ApiError | undefined;

  /**
   * Builds the response for one item, and counts its approximate size. An item is never cut short.
   *
   * @throws {ApiError} POLICY_VIOLATION without building the item, if earlier items have used up the budget.
   */
  take<T>(key: unknown, build: () => T, bytesOf: (item: T) => number): T {
    const isRepeated = this.#seen.has(key);
    if (this.#bytes >= RESPONSE_BYTES_MAX || (isRepeated && this.#repeatedBytes >= REPEATED_BYTES_MAX)) {
      this.#error ??= new ApiError('POLICY_VIOLATION', 'The response is too large; request fewer items, each once');
      throw this.#error;
    }
    this.#seen.add(key);
    const item = build();
    const bytes = bytesOf(item);
    this.#bytes += bytes;
    if (isRepeated) this.#repeatedBytes += bytes;
    return item;
  }
}

/** The sum of `bytesOf` over `items`. */
export function totalBytes<T>(items: readonly T[], bytesOf: (item: T) => number): number {
  return items.reduce((sum, item) => sum + bytesOf(item), 0);
}
