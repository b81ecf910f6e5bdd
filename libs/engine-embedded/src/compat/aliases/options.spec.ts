import { expect, it } from '@jest/globals';
import { EmbeddedCluster, embedded } from '../../index.js';
import { embeddedSettings } from '../../options.js';

it('reads options under their deprecated names', () => {
  expect(embeddedSettings({ memory: { bytesMax: 2_000_000 } }).memoryBytesMax).toBe(2_000_000);
  expect(embedded({ memory: true, client: { messageBytesMax: 5 } }).messageBytesMax).toBe(5);
});

it('keeps whole() as an alias of waitUntilHealthy()', async () => {
  const cluster = await EmbeddedCluster.start({ nodes: 1, memory: true });
  await cluster.whole();
  await cluster.close();
  await expect(cluster.whole(1)).rejects.toMatchObject({ code: 'TIMED_OUT' });
});
