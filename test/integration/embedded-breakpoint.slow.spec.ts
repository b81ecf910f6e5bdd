import { setTimeout as yieldFor } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { Bus, json, queue } from '@trunkline/bus';
import { embedded } from '@trunkline/engine-embedded';
import { nodeClock, nodeRandom } from '@trunkline/platform';

// After the block, the worker has a third of the lease to renew it. On a busy machine, that can take over a second.
const Render = queue('render', json<number>(), { tracked: true, leaseMs: 9_000, retry: { attempts: 1 } });
const Notify = queue('notify', json<number>());

it('a job that stops its embedded broker too keeps its lease, and its pending send succeeds', async () => {
  const engine = embedded({ memory: true, client: { requestTimeoutMs: 4_000, deliveryTimeoutMs: 4_500 } });
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  const signals: AbortSignal[] = [];
  bus.work(Render, async (blockMs, { signal, saveCheckpoint }) => {
    signals.push(signal);
    const sending = bus.enqueue(Notify, 1);
    for (let hop = 0; hop < 100; hop++) await Promise.resolve(); // The record reaches the producer.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, blockMs);
    await Promise.all([sending, yieldFor(1)]);
    await saveCheckpoint('rendered');
  });
  try {
    await bus.start();
    await bus.enqueue(Notify, 0);
    const { id } = await bus.enqueue(Render, 15_000);
    await bus.job(Render, id).result();
    expect(signals.map(({ aborted }) => aborted)).toEqual([false]);
    expect(await bus.job(Render, id).status()).toMatchObject({ attempt: 1 });
  } finally {
    await bus.close();
  }
});
