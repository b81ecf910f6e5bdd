import { expect, it } from '@jest/globals';
import { JOB_LIMITS } from '@trunkline/job-store';
import { READ_LIMITS } from '@trunkline/kafka-protocol';
import { blockingLeases } from './blocking-leases.js';

it('fits in a field that an earlier client can skip, even if every lease of the largest renewal blocks a job', () => {
  const tokens = Array.from({ length: JOB_LIMITS.batchSizeMax }, (_, at) => at + 1);
  const blocking = blockingLeases({ hasSuccessor: (token) => token > 1 }, tokens);
  expect(blocking.slice(0, 2)).toEqual([2, 3]);
  expect(Float64Array.from(blocking).byteLength).toBeLessThan(READ_LIMITS.unknownTagBytesMax);
});
