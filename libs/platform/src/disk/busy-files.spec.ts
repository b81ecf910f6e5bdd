import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { retryWhileBusy } from './busy-files.js';
import { NodeDisk } from './node-disk.js';

const disk = new NodeDisk();
const failure = (code: string): Error => Object.assign(new Error(code), { code });
let dir: string;

beforeEach(() => {
  dir = fs.mkdtempSync(join(tmpdir(), 'trunkline-busy-'));
  fs.writeFileSync(`${dir}/a`, '');
});
afterEach(() => {
  jest.useRealTimers().restoreAllMocks();
  fs.rmSync(dir, { recursive: true });
});

it.each(['EPERM', 'EBUSY'])('a file is renamed and removed after a passing %s', async (code) => {
  jest.spyOn(fs.promises, 'rename').mockRejectedValueOnce(failure(code));
  jest.spyOn(fs.promises, 'rm').mockRejectedValueOnce(failure(code));
  await disk.rename(`${dir}/a`, `${dir}/b`);
  expect(await disk.list(dir)).toEqual(['b']);
  await disk.remove(`${dir}/b`);
  expect(await disk.list(dir)).toEqual([]);
});

it('another error is not retried', async () => {
  jest.spyOn(fs.promises, 'rename').mockRejectedValueOnce(failure('EIO'));
  await expect(disk.rename(`${dir}/a`, `${dir}/b`)).rejects.toThrow('EIO');
});

// Compaction closes its file on this error, and reads wait meanwhile.
it('a rename does not wait for a target that the disk itself has open', async () => {
  const target = await disk.open(`${dir}/b`);
  jest.spyOn(fs.promises, 'rename').mockRejectedValueOnce(failure('EPERM'));
  await expect(disk.rename(`${dir}/a`, `${dir}/b`).finally(() => target.close())).rejects.toThrow('EPERM');
});

it('a lasting error is reported within five seconds', async () => {
  jest.useFakeTimers();
  const outcome = retryWhileBusy(() => Promise.reject(failure('EPERM'))).catch((error: unknown) => error);
  await jest.advanceTimersByTimeAsync(5_000);
  expect(await outcome).toMatchObject({ code: 'EPERM' });
});
