import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import type { DiskFile } from '@trunkline/kernel';
import { itUnless } from '@trunkline/test-support';
import { NodeDisk } from './node-disk.js';

const whyNotLinux = process.platform === 'linux' ? undefined : 'only Linux uses O_DSYNC';
const BUSY = 'x'.repeat(20);
let dir: string;
let disk: NodeDisk;
let file: DiskFile;

beforeEach(async () => {
  dir = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'trunkline-sync-')));
  disk = new NodeDisk({ descriptorsMax: 8 });
  file = await disk.open(`${dir}/log`);
});
afterEach(async () => {
  jest.restoreAllMocks();
  await file.close();
  fs.rmSync(dir, { recursive: true });
});

async function append(text: string): Promise<void> {
  for (const letter of text) await file.writeAndSync!(await file.size(), [Buffer.from(letter)]);
}

const descriptorsOfLog = () =>
  fs
    .readdirSync('/proc/self/fd')
    .filter((fd) => fs.existsSync(`/proc/self/fd/${fd}`) && fs.readlinkSync(`/proc/self/fd/${fd}`) === `${dir}/log`);

itUnless(whyNotLinux, 'appends to a busy file with one O_DSYNC write, also after a rename', async () => {
  await disk.rename(`${dir}/log`, `${dir}/moved`);
  await append(BUSY);
  const [writes, syncs] = [jest.spyOn(fs, 'write'), jest.spyOn(fs, 'fdatasync')];
  await file.writeAndSync!(BUSY.length, [Buffer.from('a'), Buffer.from('b')]);
  const flags = writes.mock.calls.map(
    ([fd]) => /flags:\s*(\d+)/.exec(fs.readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8'))![1]!,
  );
  expect(flags.map((octal) => Number.parseInt(octal, 8) & fs.constants.O_DSYNC)).toEqual([fs.constants.O_DSYNC]);
  expect(syncs).not.toHaveBeenCalled();
  expect(fs.readFileSync(`${dir}/moved`, 'utf8')).toBe(`${BUSY}ab`);
});

it.each<[string, () => unknown]>([
  ['write', () => file.write(0, [Buffer.from('y')])],
  ['writeNow', () => file.writeNow(0, [Buffer.from('y')])],
  ['truncate', () => file.truncate(1)],
])('also syncs an earlier %s', async (_name, change) => {
  await append(BUSY);
  await change();
  const syncs = jest.spyOn(fs, 'fdatasync');
  await append('a');
  expect(syncs).toHaveBeenCalledTimes(1);
});

it.each(['darwin', 'win32'] as const)('syncs every write on %s', async (platform) => {
  const real = Object.getOwnPropertyDescriptor(process, 'platform')!;
  Object.defineProperty(process, 'platform', { value: platform });
  const syncs = jest.spyOn(fs, 'fdatasync');
  await append(BUSY).finally(() => Object.defineProperty(process, 'platform', real));
  expect(syncs).toHaveBeenCalledTimes(BUSY.length);
});

itUnless(whyNotLinux, 'writes and syncs all bytes again after a partial write', async () => {
  await append(BUSY);
  const reportOneByte = (...args: unknown[]) => (args.at(-1) as (error: null, count: number) => void)(null, 1);
  jest.spyOn(fs, 'write').mockImplementationOnce(reportOneByte as typeof fs.write);
  const syncs = jest.spyOn(fs, 'fdatasync');
  await file.writeAndSync!(BUSY.length, [Buffer.from('abc')]);
  expect(fs.readFileSync(`${dir}/log`, 'utf8')).toBe(`${BUSY}abc`);
  expect(syncs).toHaveBeenCalledTimes(1);
});

itUnless(whyNotLinux, 'reports a failed O_DSYNC write, and does not hide it behind a second attempt', async () => {
  await append(BUSY);
  const error = Object.assign(new Error('EIO: i/o error, write'), { code: 'EIO' });
  const fail = (...args: unknown[]) => (args.at(-1) as (error: Error) => void)(error);
  const writes = jest.spyOn(fs, 'write').mockImplementationOnce(fail as typeof fs.write);
  await expect(append('a')).rejects.toBe(error);
  expect(writes).toHaveBeenCalledTimes(1);
});

itUnless(whyNotLinux, 'closes both descriptors with the file', async () => {
  await append(BUSY);
  expect(descriptorsOfLog()).toHaveLength(2);
  await file.close();
  expect(descriptorsOfLog()).toEqual([]);
});

itUnless(whyNotLinux, 'gives both descriptors to other files, and continues', async () => {
  await append(BUSY);
  const others = [];
  for (let n = 0; n < 20; n++) others.push(await disk.open(`${dir}/${n}`));
  expect(descriptorsOfLog()).toEqual([]);
  await append('a');
  await Promise.all(others.map((other) => other.close()));
  expect(fs.readFileSync(`${dir}/log`, 'utf8')).toBe(`${BUSY}a`);
});
