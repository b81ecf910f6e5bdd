import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { expect, it, jest } from '@jest/globals';
import { NodeDisk } from './node-disk.js';

it('leaves one of four threads to the process, however many disks have stalled', async () => {
  delete process.env['UV_THREADPOOL_SIZE'];
  const dir = fs.mkdtempSync(join(tmpdir(), 'trunkline-threads-'));
  const files = await Promise.all(Array.from({ length: 8 }, (_, n) => new NodeDisk().open(`${dir}/${n}`)));
  const stalled: fs.NoParamCallback[] = [];
  const stall = (_fd: number, done: fs.NoParamCallback): void => void stalled.push(done);
  jest.spyOn(fs, 'fdatasync').mockImplementation(stall as typeof fs.fdatasync);
  const names = ['mkdir', 'readdir', 'statfs', 'lstat', 'rm'] as const;
  const spies = names.map((name) => jest.spyOn(fs.promises, name));
  const disk = new NodeDisk();

  const syncs = files.map((file) => file.sync());
  const others = [disk.makeDir(`${dir}/new`), disk.list(dir), disk.space(dir), disk.remove(`${dir}/missing`)];
  await setImmediate();
  const started = { syncs: stalled.length, others: names.filter((_, at) => spies[at]!.mock.calls.length > 0) };
  jest.restoreAllMocks();
  for (const done of stalled) done(null);
  await Promise.all([...syncs, ...others, ...files.map((file) => file.close())]);
  await disk.remove(dir);

  expect(started).toEqual({ syncs: 3, others: [] });
  expect(fs.existsSync(dir)).toBe(false);
});
