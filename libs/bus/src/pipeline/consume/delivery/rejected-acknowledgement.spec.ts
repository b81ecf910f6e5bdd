import { describe, expect, it } from '@jest/globals';
import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { VirtualClock, nodeRandom } from '@trunkline/platform';
import { Bus } from '../../../bus.js';
import { text } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';
import type { BusEngine } from '../../../core/engine.js';

const Jobs = queue('jobs', text());
/** More than the retry policy's attempts, and more than the crash limit. */
const REJECTIONS = 8;

/** Fails the commit after the handler has succeeded, as an unreachable broker does. */
function rejectCommits(engine: BusEngine, rejections: number): void {
  const subscribe = engine.subscribe.bind(engine);
  let left = rejections;
  engine.subscribe = (options, deliver) =>
    subscribe(options, async (delivery) => {
      await deliver(delivery);
      if (delivery.channel === Jobs.name && left-- > 0) throw new Error('the commit failed');
    });
}

describe('a job whose acknowledgement the engine rejects', () => {
  it('is redelivered and never dead-lettered', async () => {
    const [clock, store] = [new VirtualClock(), new MemoryStore()];
    const engine = new MemoryEngine({ store, clock, jobStore: false });
    rejectCommits(engine, REJECTIONS);
    const bus = new Bus({ service: 'worker', engine, clock, random: nodeRandom });
    const attempts: number[] = [];
    bus.work(Jobs, (_, { attempt }) => void attempts.push(attempt));
    await bus.start();
    await bus.enqueue(Jobs, 'a');
    await clock.pass(120_000);
    expect(attempts).toEqual(Array.from({ length: REJECTIONS + 1 }, (_, at) => at + 1));
    expect(store.partitionsOf('jobs.workers.dead')[0]?.endOffset).toBe(0);
    await bus.close();
  });
});
