import { expect, it } from '@jest/globals';
import { until } from '@trunkline/test-support';
import { embedded } from './embedded.js';

it("delivers a message above the producer's default request size when the engine's limit allows it", async () => {
  const size = 12 * 1024 * 1024;
  const engine = embedded({ memory: true, client: { maxMessageBytes: size } });
  await engine.start();
  try {
    await engine.ensure([{ channel: 'scans', partitions: 1 }]);
    await engine.publish([{ channel: 'scans', value: new Uint8Array(size), headers: new Map() }]);
    const sizes: (number | undefined)[] = [];
    await engine.subscribe(
      { channels: ['scans'], mode: { kind: 'history' }, order: 'none', concurrency: 1, from: 'earliest' },
      async ({ value }) => void sizes.push(value?.byteLength),
    );
    expect(await until('the message is delivered', () => sizes[0])).toBe(size);
  } finally {
    await engine.close();
  }
});
