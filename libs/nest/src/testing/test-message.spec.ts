import { expect, it } from '@jest/globals';
import type { JobMessage } from '../index.js';
import { testMessage } from './index.js';

it('is a first attempt with an id of its own', () => {
  const message = testMessage();
  expect(message).toMatchObject({ attempt: 1, isLastAttempt: false, key: null, keyBytes: null, rootId: message.id });
  expect({ isAborted: message.signal.aborted, isSame: message.id === testMessage().id }).toEqual({
    isAborted: false,
    isSame: false,
  });
});

it('derives the bytes of its key and headers', () => {
  const message = testMessage({ key: 'é', headers: { locale: 'de', raw: Buffer.from('x') } });
  expect({
    keyBytes: [...message.keyBytes!],
    raw: [...message.headers.get('raw')!],
    texts: ['locale', 'raw', 'constructor'].map((name) => message.header(name)),
  }).toEqual({ keyBytes: [0xc3, 0xa9], raw: [120], texts: ['de', 'x', undefined] });
});

it("lets a test resume a tracked job's handler, and observe its output", async () => {
  const rows: number[] = [];
  const run = async ({ checkpoint = 0, emit, saveCheckpoint, progress }: JobMessage<number, number>) => {
    for (let row = checkpoint; row < 3; row++) await Promise.all([emit(row), saveCheckpoint(row + 1), progress(row)]);
  };
  await run(testMessage({ checkpoint: 1, emit: async (row: number) => void rows.push(row) }));
  expect(rows).toEqual([1, 2]);
});
