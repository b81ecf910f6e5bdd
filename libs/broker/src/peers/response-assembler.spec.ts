import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { ResponseAssembler } from './response-assembler.js';

const assembler = (): ResponseAssembler => new ResponseAssembler(300, (bytes) => new Uint8Array(bytes));

describe('responses assembled from borrowed bytes', () => {
  it('are complete however they are split, and keep no reference to the borrowed bytes', async () => {
    const frames = fc.array(fc.uint8Array({ maxLength: 300, size: 'max' }));
    const cuts = fc.array(fc.integer({ min: 1, max: 700 }), { minLength: 1 });
    const property = fc.property(frames, cuts, (sent, sizes) => {
      const stream = sent.flatMap((frame) => [0, 0, frame.length >> 8, frame.length & 0xff, ...frame]);
      const results = assembler();
      const came: Uint8Array[] = [];
      for (let read = 0; stream.length > 0; read++) {
        const lent = Uint8Array.from(stream.splice(0, sizes[read % sizes.length]));
        came.push(...results.push(lent));
        lent.fill(0xff);
      }
      expect(came).toEqual(sent);
    });
    await fc.assert(property);
  });

  it('expose the unfilled part of a frame for reading in place', () => {
    const results = assembler();
    expect([...results.push(Uint8Array.of(0, 0))]).toEqual([]);
    expect(results.unfilled).toBeUndefined();
    expect([...results.push(Uint8Array.of(0, 4, 1))]).toEqual([]);
    expect(results.unfilled).toHaveLength(3);
    expect([...results.push(results.unfilled!.subarray(0, 1).fill(2))]).toEqual([]);
    expect([...results.push(results.unfilled!.fill(3))]).toEqual([Uint8Array.of(1, 2, 3, 3)]);
    expect(results.unfilled).toBeUndefined();
  });

  it.each([[[0, 0, 1, 45]], [[0xff, 0xff, 0xff, 0xff]]])('reject the size %j', (size) => {
    expect(() => [...assembler().push(Uint8Array.from(size))]).toThrow(/300 are allowed/);
  });
});
