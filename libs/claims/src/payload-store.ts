/**
 * Storage for large payloads: a folder, a bucket or your own implementation. Any rejection counts as a temporary
 * outage. `signal` is aborted when the caller no longer needs the result; a store may ignore it.
 *
 * A key consists of 36 characters from `[A-Za-z0-9_-]`. A payload's key is written once, and overwritten only
 * when the payload is removed early. The cleanup also overwrites one key for each queue.
 */
export interface PayloadStore {
  /** Resolves once the payload is durable. `sha256` is its checksum in hexadecimal. */
  put(key: string, payload: Uint8Array, sha256: string, signal?: AbortSignal): Promise<void>;
  /** Resolves with the first `maxBytes` bytes of the payload, or with undefined if the key does not exist. */
  get(key: string, maxBytes: number, signal?: AbortSignal): Promise<Uint8Array | undefined>;
  /** Deleting a key that does not exist is not an error. */
  delete(key: string, signal?: AbortSignal): Promise<void>;
  /**
   * Resolves with the first `limit` keys in ascending order. They may include names that are not payloads. With `after`,
   * it lists only the keys that follow it.
   */
  list(limit: number, after?: string, signal?: AbortSignal): Promise<readonly string[]>;
}

/** A store that passes `limit` on to S3 returns at most this many keys, although more may follow. */
const S3_PAGE_SIZE = 1_000;

/** The keys that follow `start`, or all keys if that is undefined. */
export async function* keysAfter(
  store: PayloadStore,
  start: string | undefined,
  pageSize: number,
  signal?: AbortSignal,
): AsyncGenerator<string> {
  for (let after = start; ;) {
    const page = await store.list(pageSize, after, signal);
    if (page.some((key) => after !== undefined && key <= after))
      throw new Error('the store must implement the argument `after` of `list`');
    yield* page;
    if (page.length < Math.min(pageSize, S3_PAGE_SIZE)) return;
    after = page.at(-1)!;
  }
}
