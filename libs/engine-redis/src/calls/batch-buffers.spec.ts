import { describe, expect, it } from '@jest/globals';
import { BatchBuffers } from './batch-buffers.js';

describe('BatchBuffers', () => {
  it('reuses a buffer only after its release', () => {
    const buffers = new BatchBuffers();
    const first = buffers.take(10_000);
    const whileInUse = buffers.take(10_000).bytes === first.bytes;
    first.release(true);
    const afterRelease = buffers.take(100_000).bytes === first.bytes;
    const twice = buffers.take(100_000).bytes === first.bytes;
    expect({ whileInUse, afterRelease, twice }).toEqual({ whileInUse: false, afterRelease: true, twice: false });
  });

  it('replaces the buffers of failed commands', () => {
    const buffers = new BatchBuffers();
    const countDistinct = (isReusable: boolean) => {
      const used = Array.from({ length: 20 }, () => {
        const buffer = buffers.take(10_000);
        buffer.release(isReusable);
        return buffer.bytes;
      });
      return new Set(used).size;
    };
    expect({ inOutage: countDistinct(false), afterwards: countDistinct(true) }).toEqual({
      inOutage: 20,
      afterwards: 1,
    });
  });

  it('adds less than 2 MB to the batches that wait for a stalled server', () => {
    const buffers = new BatchBuffers();
    let extraBytes = 0;
    for (let batch = 0; batch < 100; batch++) extraBytes += buffers.take(5_000).bytes.length - 5_000;
    expect(extraBytes).toBeLessThan(2_000_000);
  });

  it('has space for a batch that exceeds its buffers', () => {
    expect(new BatchBuffers().take(1_000_000).bytes.length).toBe(1_000_000);
  });
});
