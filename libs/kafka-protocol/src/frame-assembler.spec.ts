import { describe, expect, it } from '@jest/globals';
import { concatBytes } from '@trunkline/kernel';
import * as fc from 'fast-check';
import { FrameAssembler } from './frame-assembler.js';

function framed(body: Uint8Array): Uint8Array {
  const frame = new Uint8Array(4 + body.byteLength);
  new DataView(frame.buffer).setInt32(0, body.byteLength);
  frame.set(body, 4);
  return frame;
}

const atMost = (bytesMax: number) => (size: number) => {
  if (size < 0 || size > bytesMax) throw new Error(`size ${size}`);
};

function pushed(assembler: FrameAssembler, pieces: Iterable<Uint8Array>): Uint8Array[] {
  const frames: Uint8Array[] = [];
  for (const piece of pieces) {
    assembler.push(piece);
    for (let frame = assembler.next(); frame !== undefined; frame = assembler.next()) frames.push(frame);
  }
  return frames;
}

describe('a frame assembler', () => {
  it('finds the same frames however the bytes are split, merged and laid out in memory', async () => {
    const bodies = fc.array(
      fc.oneof(
        fc.uint8Array({ maxLength: 30 }),
        fc.nat(20_000).map((size) => new Uint8Array(size).fill(size)),
      ),
      { maxLength: 12 },
    );
    await fc.assert(
      fc.property(bodies, fc.array(fc.nat(6000)), fc.array(fc.boolean()), (wanted, cuts, copied) => {
        const stream = concatBytes([new Uint8Array(0), ...wanted.map(framed)]);
        const pieces: Uint8Array[] = [];
        for (let at = 0, n = 0; at < stream.byteLength; n++) {
          const until = at + Math.max(1, cuts[n % Math.max(1, cuts.length)] ?? 5000);
          const piece = stream.subarray(at, until);
          pieces.push(copied[n % Math.max(1, copied.length)] === true ? piece.slice() : piece);
          at = until;
        }
        const assembler = new FrameAssembler(atMost(1 << 20));
        const frames = pushed(assembler, pieces);
        expect(frames.map((frame) => Buffer.from(frame).toString('base64'))).toEqual(
          wanted.map((body) => Buffer.from(body).toString('base64')),
        );
        expect(assembler.bufferedBytes).toBe(0);
      }),
    );
  });

  it('does not copy a frame whose chunks are adjacent in memory', () => {
    const slab = new Uint8Array(1000);
    slab.set(framed(new Uint8Array(300).fill(1)));
    slab.set(framed(new Uint8Array(200).fill(2)), 304);
    const pieces = Array.from({ length: 51 }, (_, at) => slab.subarray(at * 10, Math.min(508, at * 10 + 10)));
    for (const frame of pushed(new FrameAssembler(atMost(1000)), pieces)) expect(frame.buffer).toBe(slab.buffer);
  });

  it('assembles a large frame from tiny chunks', () => {
    const body = new Uint8Array(1024 * 1024);
    const frame = framed(body);
    const assembler = new FrameAssembler(atMost(body.byteLength));
    for (let at = 0; at < frame.byteLength; at += 3) assembler.push(frame.slice(at, at + 3));
    expect(assembler.next()).toHaveLength(body.byteLength);
  });

  it.each([1, 3, 4])('checks a size as soon as it is known, in chunks of %d bytes', (chunkBytes) => {
    const prefix = new Uint8Array(4).fill(0xff);
    const chunks = Array.from({ length: 4 }, (_, at) => prefix.slice(at * chunkBytes, (at + 1) * chunkBytes));
    expect(() => pushed(new FrameAssembler(atMost(100)), chunks)).toThrow('size -1');
  });
});
