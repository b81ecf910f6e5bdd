import { describe, expect, it } from '@jest/globals';
import { concatBytes } from '@trunkline/kernel';
import { MalformedBatchError } from './batch-reader.js';
import { BatchWriter } from './batch-writer.js';
import { BATCH_LIMITS, type FrameToBroker, type FrameToClient, isCallBatch } from './format.js';
import { payloadBytesOf, readToBroker, writeToBroker } from './to-broker.js';
import { readToClient, writeToClient } from './to-client.js';

const [call, id, owner] = ['prices.get', 'id-é-1', 'User:Zoë'];
const bytes = (length: number) => Uint8Array.from({ length }, (_, at) => at % 251);
const request = (body: Uint8Array, fields = {}): FrameToBroker => {
  return { kind: 'request', call, id, key: null, remainingMs: 5_000, parent: '', isResent: false, body, ...fields };
};

const TO_BROKER: FrameToBroker[] = [
  request(bytes(0)),
  request(bytes(20_000), { key: bytes(0), remainingMs: 2 ** 31 - 1, parent: 'p'.repeat(128), isResent: true }),
  { kind: 'reply', call, id, body: null },
  { kind: 'reply', call, id, body: bytes(300) },
  { kind: 'find', call, id, remainingMs: 128 },
  { kind: 'decline', call, id, hasStarted: true },
  { kind: 'attach', call, slots: 10_000, state: 'paused', running: [id, 'b'], isResumed: true },
  ...(['cancel', 'claim', 'oversized'] as const).map((kind) => ({ kind, call, id })),
  ...(['check', 'detach', 'open', 'close'] as const).map((kind) => ({ kind, call })),
];
const TO_CLIENT: FrameToClient[] = [
  { kind: 'deliver', call, id, owner, remainingMs: 0, isBorrowing: true, body: bytes(9_000) },
  { kind: 'reply', call, id, body: bytes(0) },
  ...(['absent', 'overloaded', 'returned', 'lost'] as const).map((reason) => ({
    kind: 'refused' as const,
    call,
    id,
    reason,
  })),
  { kind: 'denied', call, id: '', code: 'MESSAGE_TOO_LARGE', message: 'm'.repeat(2_000) },
  ...(['probe', 'abort'] as const).map((kind) => ({ kind, call, id, owner: 'User:alice' })),
  ...[-1, 0, 70_000].map((absentMs) => ({ kind: 'presence' as const, call, absentMs })),
  ...(['attached', 'opened'] as const).map((kind) => ({ kind, call })),
  { kind: 'closed', call, errorCode: 6, leaderId: -1, leaderEpoch: 7 },
  { kind: 'throttle', call: '', throttleMs: 900 },
];

/** Returns the batches without their size prefixes. */
function batchesOf<F>(
  frames: readonly F[],
  write: (writer: BatchWriter, frame: F) => void,
  writer = new BatchWriter(),
) {
  for (const frame of frames) write(writer, frame);
  const all = concatBytes(writer.take());
  const batches: Uint8Array[] = [];
  for (let at = 0; at < all.length; at += 4 + batches.at(-1)!.length) {
    batches.push(all.subarray(at + 4, at + 4 + new DataView(all.buffer, all.byteOffset).getInt32(at)));
  }
  return batches;
}

it('reads back every frame, in both directions', () => {
  expect(batchesOf(TO_BROKER, writeToBroker).flatMap(readToBroker)).toEqual(TO_BROKER);
  expect(batchesOf(TO_CLIENT, writeToClient).flatMap(readToClient)).toEqual(TO_CLIENT);
});

it('keeps the bytes that it has handed out while it writes more', () => {
  const writer = new BatchWriter();
  const frames = Array.from({ length: 300 }, (_, at) => request(bytes(at * 7), { id: `${at}` }));
  const batches = frames.flatMap((frame) => batchesOf([frame], writeToBroker, writer));
  expect(batches.flatMap(readToBroker)).toEqual(frames);
});

it('starts a new batch at the limits of frames and bytes', () => {
  const checks = Array.from({ length: 2_500 }, () => ({ kind: 'check' as const, call }));
  expect(batchesOf(checks, writeToBroker).map((batch) => readToBroker(batch).length)).toEqual([1_024, 1_024, 452]);
  const sizes = [30_000, 30_000, 30_000, 100_000, 1].map((size) => request(bytes(size)));
  const batches = batchesOf(sizes, writeToBroker);
  expect(batches.map((batch) => readToBroker(batch).length)).toEqual([2, 1, 1, 1]);
  expect(batches.every(isCallBatch)).toBe(true);
});

it('needs no more than the stated overhead for the longest names', () => {
  const longest = '€'.repeat(128);
  const fields = { call: 'c'.repeat(249), id: longest, parent: longest, key: bytes(3e6), remainingMs: 2 ** 31 };
  const frame = request(bytes(3e6), fields);
  expect(batchesOf([frame], writeToBroker)[0]!.length - payloadBytesOf(frame)).toBeLessThan(
    BATCH_LIMITS.overheadBytesMax,
  );
});

it('limits numbers that are out of range instead of wrapping them', () => {
  const frames = [-5, 1.9, 2 ** 40, NaN].map((remainingMs) => ({ kind: 'find' as const, call, id, remainingMs }));
  const read = batchesOf(frames, writeToBroker).flatMap(readToBroker);
  expect(read).toMatchObject([0, 1, 2 ** 31 - 1, 0].map((remainingMs) => ({ remainingMs })));
});

describe('a malformed batch', () => {
  const batch = (...rest: number[]) => Uint8Array.of(255, 255, 255, 255, ...rest);

  it('is rejected wherever a frame is cut off', () => {
    for (const frame of TO_BROKER.filter((each) => payloadBytesOf(each) < 1_000)) {
      const whole = batchesOf([frame], writeToBroker)[0]!;
      for (let end = 5; end < whole.length; end++) {
        expect(() => readToBroker(whole.subarray(0, end))).toThrow(MalformedBatchError);
      }
    }
  });

  it('is rejected for a length that does not fit 31 bits', () => {
    expect(() => readToClient(batch(18, 0, 0, 0xff, 0xff, 0xff, 0xff, 0x0f))).toThrow(MalformedBatchError);
  });

  it.each([
    ['a frame of the other direction', batchesOf(TO_CLIENT, writeToClient)[0]!, 'cannot send a frame of kind 17'],
    ['a long id', batchesOf([request(bytes(1), { id: 'i'.repeat(129) })], writeToBroker)[0]!, 'limit of 128'],
    ['too many slots', batch(5, 0, 0x91, 0x4e, 0, 0, 0), 'limit of 10000'],
    ['an unknown state', batch(5, 0, 1, 3, 0, 0), 'limit of 2'],
    ['too many running ids', batch(5, 0, 1, 0, 0, 0xa1, 0x9c, 0x01), 'limit of 20000'],
    ['an endless number', batch(0x80, 0x80, 0x80, 0x80, 0x80, 0), 'more than five bytes'],
    ['too many frames', batch(...Array.from({ length: 1_025 }, () => [4, 0]).flat()), 'too many frames'],
  ])('is rejected for %s', (_, bad, message) => {
    expect(() => readToBroker(bad)).toThrow(message);
  });
});
