import { expect, it } from '@jest/globals';
import type { Disk } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import { batchOf, SimDisk } from '@trunkline/test-support';
import { dumpFile } from './dump-file.js';

const SEGMENT = '/orders-0/00000000000000000000.log';

async function typesIn(disk: Disk, path: string, sleep = async (_ms: number) => {}): Promise<string[]> {
  const types: string[] = [];
  for await (const { type } of dumpFile(path, { disk, sleep, crc32c, compression, records: false, fromOffset: 0 }))
    types.push(type);
  return types;
}

it.each([
  ['zeros in a partition', '/orders-0', new Uint8Array(500), 'padding'],
  ['other bytes after zeros', '/orders-0', new Uint8Array(500).fill(1, 499), 'error'],
  ['zeros in the metadata log', '/__cluster_metadata-0', new Uint8Array(500), 'error'],
])('describes %s after the last batch', async (_, dir, tail, expected) => {
  const disk = new SimDisk({ seed: 1 });
  const path = `${dir}/00000000000000000000.log`;
  await disk.makeDir(dir);
  await (await disk.open(path)).write(0, [batchOf(['a']).bytes, tail]);
  expect(await typesIn(disk, path)).toEqual(['batch', expected]);
});

it.each([
  ['at the end of the file', 0, 70],
  ['into padding', 500, 70],
  ['into padding, and beyond it', 80, 70],
  ['into padding, as far as a part of its header', 500, 20],
])('reports no damage for a batch that is being written %s', async (_, paddingBytes, writtenBytes) => {
  const disk = new SimDisk({ seed: 1 });
  await disk.makeDir('/orders-0');
  const file = await disk.open(SEGMENT);
  const [first, second] = [batchOf(['a']).bytes, batchOf(['b'.repeat(100)]).bytes];
  await file.write(0, [first, new Uint8Array(paddingBytes)]);
  await file.write(first.length, [second.subarray(0, writtenBytes)]);
  const finish = () => file.write(first.length, [second]);
  expect(await typesIn(disk, SEGMENT, finish)).toEqual([
    'batch',
    'batch',
    ...(paddingBytes === 500 ? ['padding'] : []),
  ]);
});

it('reports each damaged batch, and waits only for the first', async () => {
  const disk = new SimDisk({ seed: 1 });
  await disk.makeDir('/orders-0');
  const damaged = Uint8Array.from(batchOf(['a']).bytes).fill(9, -1);
  await (await disk.open(SEGMENT)).write(0, [damaged, batchOf(['b']).bytes, damaged, damaged]);
  let waitedMs = 0;
  const types = await typesIn(disk, SEGMENT, async (delayMs) => void (waitedMs += delayMs));
  expect({ types, waitedMs }).toEqual({ types: ['error', 'batch', 'error', 'error'], waitedMs: 500 });
});
