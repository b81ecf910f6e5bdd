import { beforeEach, describe, expect, it } from '@jest/globals';
import type { ApiError } from '@trunkline/kernel';
import { ManualClock } from '@trunkline/test-support';
import { ConnectionFence, type FencedRequest } from './connection-fence.js';

const REJECTED = 'CONCURRENT_TRANSACTIONS';
let clock: ManualClock;
let fence: ConnectionFence;

beforeEach(() => {
  clock = new ManualClock();
  fence = new ConnectionFence(clock);
});

function submit(connectionId: number, changes: Partial<FencedRequest> = {}): Promise<string> {
  const request = { producerId: 7n, producerEpoch: 0, scope: 'transaction', coordinatorEpoch: 0, connectionId };
  return fence.guard({ ...request, ...changes }, async () => 'ran').catch((error: ApiError) => error.code);
}

describe('ConnectionFence', () => {
  it('rejects every request that arrives together on a replaced connection, however late', async () => {
    await submit(1);
    expect(await submit(3)).toBe('ran');
    clock.advance(60_000);
    for (const connectionId of [1, 1, 2]) expect(await submit(connectionId)).toBe(REJECTED);
    expect(await submit(3)).toBe('ran');
  });

  it('lets a producer return to an older connection by retrying, and then doubts the newer one', async () => {
    await submit(3);
    expect(await submit(1)).toBe(REJECTED);
    clock.advance(250);
    expect(await submit(1)).toBe('ran');
    expect(await submit(1)).toBe('ran');
    expect(await submit(3)).toBe(REJECTED);
  });

  it('doubts the latest connection after the coordinator has moved away and back', async () => {
    await submit(1);
    expect(await submit(1, { coordinatorEpoch: 2 })).toBe(REJECTED);
  });

  it('keeps producers, epochs and coordinators apart', async () => {
    await submit(3);
    for (const changes of [{ producerId: 8n }, { scope: '__consumer_offsets-1' }, { producerEpoch: 1 }])
      expect(await submit(1, changes)).toBe('ran');
  });

  it('does not count a connection whose request failed', async () => {
    await submit(1);
    const request = { producerId: 7n, producerEpoch: 0, scope: 'transaction', coordinatorEpoch: 0, connectionId: 2 };
    await expect(fence.guard(request, () => Promise.reject(new Error('fenced')))).rejects.toThrow('fenced');
    expect(await submit(1)).toBe('ran');
  });
});
