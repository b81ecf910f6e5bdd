import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { NamedHeaders, RecordBatch, RecordCursor, type RecordHeader, buildBatch } from './index.js';

function named(headers: readonly RecordHeader[]): NamedHeaders {
  const following = { headers: [{ key: 'a', value: Uint8Array.of(9) }] };
  const batch = RecordBatch.parse(buildBatch([{ headers }, following], { crc32c: () => 0 }));
  const cursor = new RecordCursor(batch, batch.recordBytes(undefined));
  cursor.next();
  return new NamedHeaders(cursor.bytes, cursor.headersAt, cursor.end);
}

const name = fc.oneof(fc.constantFrom('', 'a', 'ba', 'ca', 'ü', 'x'.repeat(70)), fc.string({ unit: 'grapheme' }));
const value = fc.option(fc.uint8Array({ maxLength: 100, size: 'max' }));
const headers = fc.array(fc.record({ key: name, value }));

describe('headers by name', () => {
  it('are plain Uint8Arrays also in a Buffer, so that `slice` copies them', () => {
    const built = buildBatch([{ headers: [{ key: 'a', value: Uint8Array.of(1) }] }], { crc32c: () => 0 });
    const batch = RecordBatch.parse(Buffer.from(built));
    const cursor = new RecordCursor(batch, batch.recordBytes(undefined));
    cursor.next();
    const read = new NamedHeaders(cursor.bytes, cursor.headersAt, cursor.end);
    read.get('a')!.slice().fill(0);
    expect([...read.get('a')!]).toEqual([1]);
  });

  it('behave like a Map, before and after iteration', async () => {
    const property = fc.property(headers, fc.array(name), (written, others) => {
      const map = new Map(written.map((header) => [header.key, header.value ?? new Uint8Array()]));
      const read = named(written);
      const lookedUp = (of: ReadonlyMap<string, Uint8Array>) =>
        [...others, ...map.keys()].map((key) => [of.has(key), of.get(key)]);
      const listed = (of: ReadonlyMap<string, Uint8Array>) => {
        const all: unknown[] = [of.size, ...of, ...of.keys(), ...of.values()];
        of.forEach((bytes, key) => all.push(key, bytes));
        return all;
      };
      for (const inspect of [lookedUp, listed, lookedUp]) expect(inspect(read)).toEqual(inspect(map));
    });
    await fc.assert(property, { numRuns: 300 });
  });

  it('are never reported as within a limit that they exceed', async () => {
    const property = fc.property(headers, (written) => {
      const bytes = written.reduce((sum, header) => sum + header.key.length + (header.value?.length ?? 0), 0);
      const read = named(written);
      expect(read.areWithin(written.length, Infinity)).toBe(true);
      expect(read.areWithin(written.length - 1, Infinity)).toBe(false);
      expect(read.areWithin(Infinity, bytes - 1)).toBe(false);
    });
    await fc.assert(property);
  });
});
