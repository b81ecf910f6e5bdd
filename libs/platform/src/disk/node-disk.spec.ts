import { type ChildProcess, spawn } from 'node:child_process';
import fs, { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { once } from 'node:events';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { itUnless, whyFileMissing, whyNotPosix } from '@trunkline/test-support';
import type { DiskFile } from '@trunkline/kernel';
import { NodeDisk } from './node-disk.js';

const disk = new NodeDisk();
let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trunkline-disk-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const text = (value: string): Uint8Array => Buffer.from(value);
const isRoot = process.getuid?.() === 0;

it('reads the start of a file without creating a missing one', async () => {
  writeFileSync(`${dir}/a`, 'abcdef');
  expect(await disk.readStart(`${dir}/a`, 4)).toEqual(text('abcd'));
  expect(await disk.readStart(`${dir}/a`, 100)).toEqual(text('abcdef'));
  await expect(disk.readStart(`${dir}/b`, 4)).rejects.toMatchObject({ code: 'ENOENT' });
  expect(existsSync(`${dir}/b`)).toBe(false);
});

describe('large syncs', () => {
  const large = new Uint8Array(32 * 1024 * 1024);
  afterEach(() => void jest.restoreAllMocks());

  async function written(name: string, bytes: Uint8Array): Promise<DiskFile> {
    const file = await disk.open(`${dir}/${name}`);
    await file.write(0, [bytes]);
    return file;
  }

  it('run one at a time, do not block small ones, and keep their file open while queued', async () => {
    const [first, second, small] = [
      await written('a', large),
      await written('b', large),
      await written('c', text('c')),
    ];
    let endFirst: ((error: Error | null) => void) | undefined;
    const hold = (_: number, callback: fs.NoParamCallback): void => void (endFirst = callback);
    const syncs = jest.spyOn(fs, 'fdatasync').mockImplementationOnce(hold as typeof fs.fdatasync);
    const outcomes = Promise.allSettled([first.sync(), second.sync(), second.close()]);
    await small.size();
    await small.sync();
    const started = syncs.mock.calls.length;
    endFirst!(new Error('EIO'));
    expect((await outcomes).map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'fulfilled']);
    expect([started, syncs.mock.calls.length]).toEqual([2, 3]);
    await Promise.all([first.close(), small.close()]);
  });
});

describe('a file on disk', () => {
  it('stores synchronous and asynchronous writes of one or many chunks', async () => {
    const file = await disk.open(`${dir}/a`);
    await file.write(0, [text('one '), text('two ')]);
    file.writeNow(8, [text('three ')]);
    file.writeNow(14, [text('four '), text('five')]);
    expect(Buffer.from(await file.read(0, 100)).toString()).toBe('one two three four five');
    expect(await file.size()).toBe(23);
    await file.sync();
    await file.close();
    await file.close();
    expect(readFileSync(`${dir}/a`, 'utf8')).toBe('one two three four five');
  });

  it('writes more chunks than one system call accepts', async () => {
    const file = await disk.open(`${dir}/many`);
    const chunks = Array.from({ length: 5000 }, (_, n) => text(`${n};`));
    await file.write(0, chunks);
    const joined = Buffer.concat(chunks);
    expect(Buffer.from(await file.read(0, joined.length)).equals(joined)).toBe(true);
    file.writeNow(joined.length, chunks);
    expect(Buffer.from(await file.read(joined.length, joined.length)).equals(joined)).toBe(true);
    await file.close();
  });

  it('returns a short read only at its end, and is shortened or zero-filled by truncate', async () => {
    const file = await disk.open(`${dir}/b`);
    await file.write(0, [text('abcdef')]);
    expect(await file.read(4, 10)).toHaveLength(2);
    expect(await file.read(6, 10)).toHaveLength(0);
    await file.truncate(3);
    await file.truncate(5);
    expect([...(await file.read(0, 10))]).toEqual([97, 98, 99, 0, 0]);
    await file.close();
  });

  itUnless(whyFileMissing('/dev/full'), 'reports ENOSPC when the disk is full', async () => {
    const file = await disk.open('/dev/full');
    await expect(file.write(0, [text('x')])).rejects.toMatchObject({ code: 'ENOSPC' });
    expect(() => file.writeNow(0, [text('x'), text('y')])).toThrow(expect.objectContaining({ code: 'ENOSPC' }));
    await file.close();
  });
});

describe('a directory on disk', () => {
  it('is created with its parents and listed in order, and supports rename and remove', async () => {
    await disk.makeDir(`${dir}/x/y/z`);
    await disk.makeDir(`${dir}/x/y/z`);
    for (const name of ['b', 'a', 'c']) await (await disk.open(`${dir}/x/y/${name}`)).close();
    expect(await disk.list(`${dir}/x/y`)).toEqual(['a', 'b', 'c', 'z']);
    await disk.rename(`${dir}/x/y/a`, `${dir}/x/y/c`);
    await disk.remove(`${dir}/x/y/z`);
    await disk.remove(`${dir}/x/y/missing`);
    await disk.syncDir(`${dir}/x/y`);
    expect(await disk.list(`${dir}/x/y`)).toEqual(['b', 'c']);
    await expect(disk.list(`${dir}/nowhere`)).rejects.toMatchObject({ code: 'ENOENT' });
  });

  it('that cannot be created fails instead of hanging', async () => {
    writeFileSync(`${dir}/file`, '');
    await expect(disk.makeDir(`${dir}/file`)).rejects.toMatchObject({ code: 'EEXIST' });
    await expect(disk.makeDir(`${dir}/file/below`)).rejects.toMatchObject({
      code: process.platform === 'win32' ? 'EEXIST' : 'ENOTDIR',
    });
    if (existsSync('/proc')) await expect(disk.makeDir('/proc/none/such')).rejects.toThrow('/proc/none');
  });

  it('reports the free space of its volume', async () => {
    const { freeBytes, totalBytes } = await disk.space(dir);
    expect(freeBytes).toBeGreaterThan(0);
    expect(totalBytes).toBeGreaterThanOrEqual(freeBytes);
  });
});

describe('a lock', () => {
  /** Starts another process that tries to take the lock, prints the result and keeps running. */
  const startContender = (path: string): { readonly child: ChildProcess; readonly output: Promise<string> } => {
    const code = `
      const { DatabaseSync } = process.getBuiltinModule('node:sqlite');
      const database = new DatabaseSync(process.argv[1], { timeout: 0 });
      try { database.exec('PRAGMA locking_mode=EXCLUSIVE; BEGIN EXCLUSIVE'); console.log('held'); }
      catch (error) { console.log('refused'); }
      setInterval(() => {}, 1000);`;
    const child = spawn(process.execPath, ['-e', code, path], { stdio: ['ignore', 'pipe', 'inherit'] });
    return { child, output: once(child.stdout!, 'data').then(([bytes]) => String(bytes).trim()) };
  };
  const kill = async (child: ChildProcess): Promise<void> => {
    const ended = once(child, 'close');
    child.kill('SIGKILL');
    await ended;
  };

  it('has one holder at a time, and is available again after release', async () => {
    const lock = await disk.lock(`${dir}/.lock`);
    await expect(disk.lock(`${dir}/.lock`)).rejects.toMatchObject({ code: 'ELOCKED' });
    await expect(new NodeDisk().lock(`${dir}/../${basename(dir)}/.lock`)).rejects.toMatchObject({
      code: 'ELOCKED',
    });
    await lock.release();
    await lock.release();
    await (await disk.lock(`${dir}/.lock`)).release();
  });

  it('excludes other processes, also after a failed attempt in its own process', async () => {
    const lock = await disk.lock(`${dir}/.lock`);
    await expect(disk.lock(`${dir}/.lock`)).rejects.toMatchObject({ code: 'ELOCKED' });
    const { child, output } = startContender(`${dir}/.lock`);
    expect(await output).toBe('refused');
    await kill(child);
    await lock.release();
  });

  it('is released when its process is killed', async () => {
    const { child, output } = startContender(`${dir}/.lock`);
    expect(await output).toBe('held');
    await expect(disk.lock(`${dir}/.lock`)).rejects.toMatchObject({ code: 'ELOCKED' });
    await kill(child);
    await (await disk.lock(`${dir}/.lock`)).release();
  });

  itUnless(whyNotPosix('permissions'), 'in an unwritable directory fails with the file system error', async () => {
    await expect(disk.lock(`${dir}/missing/.lock`)).rejects.toMatchObject({ code: 'ENOENT' });
    if (isRoot) return; // Permissions do not apply to root.
    chmodSync(dir, 0o500);
    await expect(disk.lock(`${dir}/.lock`)).rejects.toMatchObject({ code: 'EACCES' });
    chmodSync(dir, 0o700);
  });
});
