import { describe, expect, it } from '@jest/globals';
import { CHUNK_LIMITS, type EncodedRows, takeRows, chunkRows } from './row-chunks.js';

type Rows = string[];

/** Yields batches of the given sizes, as a database would. */
async function* batches(sizes: readonly number[], text = ''): AsyncGenerator<Rows, void, undefined> {
  let id = 0;
  for (const size of sizes) yield Array.from({ length: size }, () => JSON.stringify([id++, text]));
}

async function all(chunks: AsyncIterable<EncodedRows>): Promise<EncodedRows[]> {
  const collected: EncodedRows[] = [];
  for await (const chunk of chunks) collected.push(chunk);
  return collected;
}

const read = ({ rowsJson }: EncodedRows): unknown[] => JSON.parse(Buffer.from(rowsJson).toString()) as unknown[];
const counts = (chunks: readonly EncodedRows[]): number[] => chunks.map(({ rowCount }) => rowCount);

describe('chunkRows', () => {
  it('yields the first batch immediately, and merges later small batches', async () => {
    const chunks = await all(chunkRows(batches(Array.from({ length: 101 }, () => 30))));
    expect(counts(chunks)).toEqual([30, 2_048, 952]);
    expect(chunks.flatMap(read)).toEqual(Array.from({ length: 3_030 }, (_, id) => [id, '']));
  });

  it('splits a large batch by row count and by size', async () => {
    expect(counts(await all(chunkRows(batches([5_000]))))).toEqual([2_048, 2_048, 904]);
    const wide = await all(chunkRows(batches([100], 'x'.repeat(10_000))));
    expect(wide.flatMap(read)).toHaveLength(100);
    for (const { rowsJson } of wide) expect(rowsJson.byteLength).toBeLessThan(CHUNK_LIMITS.maxChunkBytes);
  });

  it('writes each row on its own line, whatever it contains', async () => {
    const [chunk] = await all(chunkRows(batches([3], 'a,\n"b"\u2028ü')));
    const lines = Buffer.from(chunk!.rowsJson).toString().split('\n');
    expect(lines).toHaveLength(5);
    expect(lines[2]!.replace(/,$/, '')).toBe(JSON.stringify([1, 'a,\n"b"\u2028ü']));
  });

  it('gives an oversized row its own chunk, and rejects a row that exceeds the message limit', async () => {
    expect(counts(await all(chunkRows(batches([3], 'x'.repeat(100_000)))))).toEqual([1, 1, 1]);
    await expect(all(chunkRows(batches([1], 'ü'.repeat(500_000))))).rejects.toMatchObject({
      code: 'QUERY_TOO_LARGE',
      message: expect.stringContaining('a row has 10000'),
    });
  });

  it('does not hold rows back while the query searches for more', async () => {
    let found: (() => void) | undefined;
    async function* slow(): AsyncGenerator<Rows, void, undefined> {
      yield ['[0,""]'];
      yield ['[1,""]'];
      await new Promise<void>((resolve) => (found = resolve));
      yield ['[2,""]'];
    }
    const chunks = chunkRows(slow());
    expect(read((await chunks.next()).value as EncodedRows)).toEqual([[0, '']]);
    expect(read((await chunks.next()).value as EncodedRows)).toEqual([[1, '']]);
    found!();
    expect(counts(await all(chunks))).toEqual([1]);
  });

  it('does not read ahead, and ends the query when the consumer stops', async () => {
    let read = 0;
    let ended = false;
    async function* counted(): AsyncGenerator<Rows, void, undefined> {
      try {
        for (;;) {
          read += 2_048;
          yield Array.from({ length: 2_048 }, (_, id) => JSON.stringify([id, '']));
        }
      } finally {
        ended = true;
      }
    }
    const chunks = chunkRows(counted());
    await chunks.next();
    await chunks.next();
    expect(read).toBeLessThanOrEqual(3 * 2_048);
    await chunks.return();
    expect(ended).toBe(true);
  });

  it('propagates a query error', async () => {
    async function* failing(): AsyncGenerator<Rows, void, undefined> {
      yield ['[0,""]'];
      throw new Error('disk failure');
    }
    const chunks = chunkRows(failing());
    await chunks.next();
    await expect(chunks.next()).rejects.toThrow('disk failure');
  });

  it('stops at the requested number of rows', async () => {
    expect(counts(await all(chunkRows(takeRows(2_500, batches([2_000, 2_000, 2_000])))))).toEqual([2_000, 500]);
    expect(counts(await all(chunkRows(takeRows(2_000, batches([2_000, 2_000])))))).toEqual([2_000]);
  });
});
