import { afterEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { VirtualClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger } from '@trunkline/test-support';
import { Bus } from '../../../bus.js';
import { text } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';
import type { GlobalConcurrency, GlobalRate } from '../../../core/engine.js';
import { TrunklineError } from '../../../core/errors/error.js';

const Job = queue('job', text(), { retry: { attempts: 1 } });

let bus: Bus;
afterEach(() => bus.close());

function setUp() {
  const clock = new VirtualClock();
  const engine = new MemoryEngine({ clock });
  const outage = { isOn: false };
  const failure = () => Promise.reject(new TrunklineError('ENGINE_UNAVAILABLE', 'no coordinator'));
  const [updatePermits, acquire] = [engine.capabilities.permits!.update, engine.capabilities.rates!.acquire];
  Object.assign(engine.capabilities, {
    permits: { update: (update: GlobalConcurrency) => (outage.isOn ? failure() : updatePermits(update)) },
    rates: { acquire: (rate: GlobalRate) => (outage.isOn ? failure() : acquire(rate)) },
  });
  const logger = new RecordingLogger();
  bus = new Bus({ service: 'shop', engine, clock, logger, random: nodeRandom });
  const permitsFree = () =>
    updatePermits({
      group: 'job.workers',
      holderId: 'other',
      sequence: clock.nowMs(),
      limit: 1,
      inUse: 0,
      wanted: 1,
      leaseMs: 1,
    });
  return { clock, logger, outage, permitsFree };
}

describe('global limits', () => {
  it.each([{ globalConcurrency: 1 }, { rate: { count: 1, perMs: 10, global: true } }])(
    'hold jobs and show in health while the engine grants nothing: %j',
    async (options) => {
      const { clock, logger, outage } = setUp();
      const worker = bus.work(Job, () => {}, options);
      await bus.start();
      outage.isOn = true;
      await bus.enqueue(Job, 'a');
      await clock.pass(5_500);
      expect(worker.health()).toMatchObject({
        state: 'failed',
        reason: expect.stringContaining('no coordinator'),
        handled: 0,
      });
      expect(logger.messages('warn')).toEqual([expect.stringContaining('cannot acquire')]);
      outage.isOn = false;
      await clock.pass(5_000);
      expect(worker.health()).toMatchObject({ state: 'running', handled: 1 });
    },
  );

  it('renew the permit of a long job, and interrupt it without using an attempt once they cannot', async () => {
    const { clock, outage, permitsFree } = setUp();
    const signals: AbortSignal[] = [];
    const worker = bus.work(
      Job,
      async (_job, { signal }) => {
        if (signals.push(signal) === 1)
          await new Promise((_resolve, reject) => signal.addEventListener('abort', reject));
      },
      { globalConcurrency: 1 },
    );
    await bus.start();
    await bus.enqueue(Job, 'a');
    await clock.pass(60_000);
    expect(await permitsFree()).toBe(0);
    expect(signals[0]!.aborted).toBe(false);
    outage.isOn = true;
    await clock.pass(64_000);
    expect(signals[0]!.reason).toMatchObject({ code: 'ABORTED' });
    outage.isOn = false;
    await clock.pass(5_000);
    expect(worker.health()).toMatchObject({ state: 'running', handled: 1, deadLettered: 0 });
    expect(await permitsFree()).toBe(1);
  });

  it.each([
    { times: {}, blockMs: 60_000, free: 0 },
    { times: { leaseMs: 300_000 }, blockMs: 300_000, free: 0 },
    { times: { leaseMs: 1_000 }, blockMs: 16_000, free: 1 },
  ])('keep a permit that is not renewed for leaseMs: %j', async ({ times, blockMs, free }) => {
    const { clock, outage, permitsFree } = setUp();
    const finish = Promise.withResolvers<void>();
    let runs = 0;
    const worker = bus.work(Job, () => (runs++, finish.promise), { globalConcurrency: 1, ...times });
    await bus.start();
    await bus.enqueue(Job, 'a');
    await clock.pass(1_900);
    outage.isOn = true;
    await clock.pass(blockMs);
    const granted = await permitsFree();
    outage.isOn = false;
    finish.resolve();
    await clock.pass(5_000);
    expect({ granted, runs, handled: worker.health().handled }).toEqual({ granted: free, runs: 1, handled: 1 });
  });

  it('reject an invalid globalConcurrency', () => {
    setUp();
    expect(() => bus.work(Job, () => {}, { globalConcurrency: 0.5 })).toThrow(/must be an integer from 1 to 100000/);
    expect(() => bus.work(Job, () => {}, { globalConcurrency: 1, batch: { size: 2 } })).toThrow(
      /cannot be combined with batch/,
    );
  });
});
