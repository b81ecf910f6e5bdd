import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import type { DiskFile } from '@trunkline/kernel';
import { itUnless, whyNotPosix } from '@trunkline/test-support';
import { NodeDisk } from './node-disk.js';

describe('a disk with few descriptors', () => {
  const disk = new NodeDisk({ descriptorsMax: 4 });
  const textOf = async (file: DiskFile) => Buffer.from(await file.read(0, 100)).toString();
  let dir: string;
  let files: DiskFile[];

  beforeEach(async () => {
    dir = fs.mkdtempSync(join(tmpdir(), 'trunkline-pool-'));
    await disk.makeDir(`${dir}/a`);
    files = await Promise.all(Array.from({ length: 20 }, (_, n) => disk.open(`${dir}/a/${n}`)));
    for (const [n, file] of files.entries()) file.writeNow(0, [Buffer.from(`${n}`)]);
  });
  afterEach(async () => {
    jest.restoreAllMocks();
    await Promise.all(files.map((file) => file.close()));
    fs.rmSync(dir, { recursive: true, force: true });
  });
  const expectContents = async () => expect(await Promise.all(files.map(textOf))).toEqual(files.map((_, n) => `${n}`));

  it('serves more files than that, concurrently and within its limit', async () => {
    const synced = jest.spyOn(fs, 'fdatasync');
    await Promise.all(files.map((file) => file.sync()));
    await expectContents();
    const descriptors = new Set(synced.mock.calls.map(([fd]) => fd));
    expect(synced).toHaveBeenCalledTimes(20);
    expect(descriptors.size).toBeLessThanOrEqual(8); // The system reuses the numbers of closed descriptors.
  });

  itUnless(
    whyNotPosix('renames'),
    'follows files whose directory is renamed, also while that is in flight',
    async () => {
      await Promise.all([disk.rename(`${dir}/a`, `${dir}/b`), expectContents()]);
      await disk.makeDir(`${dir}/a`);
      for (const n of files.keys()) fs.writeFileSync(`${dir}/a/${n}`, 'another file');
      await expectContents();
    },
  );

  itUnless(whyNotPosix('renames'), 'keeps a file readable that is removed or replaced while it is open', async () => {
    fs.writeFileSync(`${dir}/other`, 'another file');
    await disk.remove(`${dir}/a/0`);
    await disk.rename(`${dir}/other`, `${dir}/a/1`);
    await expectContents();
    await expectContents();
  });

  it('rejects the use of a closed file', async () => {
    await files[0]!.close();
    await expect(textOf(files[0]!)).rejects.toMatchObject({ code: 'EBADF' });
  });
});
