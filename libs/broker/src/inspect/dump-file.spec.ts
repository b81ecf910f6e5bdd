import { expect, it } from '@jest/globals';
import { compression, crc32c } from '@trunkline/platform';
import { batchOf, SimDisk } from '@trunkline/testing';
import { dumpFile } from './dump-file.js';

it.each([
  ['zeros in a partition', '/orders-0', new Uint8Array(500), 'padding'],
  ['other bytes after zeros', '/orders-0', new Uint8Array(500).fill(1, 499), 'error'],
  ['zeros in the metadata log', '/__cluster_metadata-0', new Uint8Array(500), 'error'],
])('describes %s after the last batch', async (_, dir, tail, expected) => {
  const disk = new SimDisk({ seed: 1 });
  const path = `${dir}/00000000000000000000.log`;
  await disk.makeDir(dir);
  await (await disk.open(path)).write(0, [batchOf(['a']).bytes, tail]);
  const types: string[] = [];
  for await (const { type } of dumpFile(path, { disk, crc32c, compression, records: false, fromOffset: 0 }))
    types.push(type);
  expect(types).toEqual(['batch', expected]);
});
