import { QueryError } from './query-error.js';

/** The limits for grouping rows into chunks. */
export interface ChunkLimits {
  /** The JSON size of a chunk. A single larger row gets a chunk of its own. */
  readonly maxChunkBytes: number;
  readonly maxChunkRows: number;
  /** The JSON size of one row. Every chunk must fit in a message. */
  readonly maxRowBytes: number;
  /** How long a partial chunk waits for more rows before it is sent. */
  readonly lingerMs: number;
}

export const CHUNK_LIMITS: ChunkLimits = {
  maxChunkBytes: 64 * 1024,
  maxChunkRows: 2_048,
  maxRowBytes: 1_000_000,
  lingerMs: 50,
};

/** Rows as a JSON array, one row per line. */
export interface EncodedRows {
  readonly rowsJson: Uint8Array;
  readonly rowCount: number;
}

const TIMED_OUT = Symbol('late');

/**
 * Regroups the database's batches, which range from a few JSON rows to thousands, into chunks of similar size.
 * Otherwise a selective filter would produce many tiny messages, and wide rows would produce oversized ones.
 *
 * The first batch is yielded immediately, and a partial chunk is yielded if the query is slow to produce more. Nothing
 * is read beyond the requested chunk. Throws QUERY_TOO_LARGE for a row that does not fit in a message.
 */
export async function* chunkRows(
  rows: AsyncIterator<readonly string[], void, undefined>,
  limits: ChunkLimits = CHUNK_LIMITS,
): AsyncGenerator<EncodedRows, void, undefined> {
  const chunk = new Chunk(limits);
  let isFirst = true;
  try {
    for (;;) {
      const nextBatch = rows.next();
      if (chunk.rowCount > 0 && (await waitAtMost(nextBatch, limits.lingerMs)) === TIMED_OUT) yield chunk.take();
      const batch = await nextBatch;
      if (batch.done === true) break;
      for (const text of batch.value) {
        if (chunk.isFullWith(text)) yield chunk.take();
        chunk.add(text);
      }
      if (isFirst && chunk.rowCount > 0) yield chunk.take();
      isFirst = false;
    }
    if (chunk.rowCount > 0) yield chunk.take();
  } finally {
    await rows.return?.();
  }
}

/** Yields the first `maxRows` rows, and does not read the rest. */
export async function* takeRows(
  maxRows: number,
  rows: AsyncIterable<readonly string[]>,
): AsyncGenerator<readonly string[], void, undefined> {
  let remaining = maxRows;
  for await (const batch of rows) {
    yield batch.length > remaining ? batch.slice(0, remaining) : batch;
    remaining -= batch.length;
    if (remaining <= 0) return;
  }
}

/**
 * Yields all rows. Throws QUERY_TOO_LARGE above `maxRows`, so that a truncated result is not mistaken for a complete
 * one.
 */
export async function* limitRows(
  maxRows: number,
  rows: AsyncIterable<readonly string[]>,
): AsyncGenerator<readonly string[], void, undefined> {
  let count = 0;
  for await (const batch of rows) {
    count += batch.length;
    if (count > maxRows) {
      throw new QueryError('QUERY_TOO_LARGE', `the result has more than ${maxRows} rows (QUERY_ROWS_MAX): add a LIMIT`);
    }
    yield batch;
  }
}

class Chunk {
  #text = '';
  rowCount = 0;

  constructor(readonly limits: ChunkLimits) {}

  /** Counts characters instead of bytes. Most JSON is ASCII, and a chunk of four times the limit is harmless. */
  isFullWith(text: string): boolean {
    if (this.rowCount === 0) return false;
    const { maxChunkBytes, maxChunkRows } = this.limits;
    return this.rowCount >= maxChunkRows || this.#text.length + text.length > maxChunkBytes;
  }

  add(text: string): void {
    const { maxRowBytes } = this.limits;
    if (text.length > maxRowBytes / 3 && Buffer.byteLength(text) > maxRowBytes) {
      throw new QueryError(
        'QUERY_TOO_LARGE',
        `a row has ${Buffer.byteLength(text)} bytes, and the limit is ${maxRowBytes}`,
      );
    }
    this.#text += this.rowCount === 0 ? `[\n${text}` : `,\n${text}`;
    this.rowCount += 1;
  }

  take(): EncodedRows {
    const encoded = { rowsJson: Buffer.from(`${this.#text}\n]`), rowCount: this.rowCount };
    this.#text = '';
    this.rowCount = 0;
    return encoded;
  }
}

/** Settles like the promise, or resolves with TIMED_OUT after `limitMs`. */
async function waitAtMost(promise: Promise<unknown>, limitMs: number): Promise<unknown> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise((resolve) => (timer = setTimeout(() => resolve(TIMED_OUT), limitMs)));
  try {
    return await Promise.race([promise, timeout]);
  } finally {
    clearTimeout(timer);
  }
}
