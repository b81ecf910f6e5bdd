import { describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { silentLogger, utf8 } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import { text } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';
import type { OutgoingMessage } from '../../../core/engine.js';
import { delayLogSpec } from './delay-log.js';

const Remind = queue('remind', text(), { partitions: 1 });
const MINUTE_MS = 60_000;
const DAY_MS = 1_440 * MINUTE_MS;

describe('a delayed job', () => {
  it('runs at most 100 ms plus 1 % late, for delays from 1 ms to a day', async () => {
    const harness = new BusWorld({ jobStore: false });
    const bus = harness.bus();
    const late = new Map<string, number>();
    const startedMs = harness.clock.nowMs();
    bus.work(Remind, (wanted) => void late.set(wanted, harness.clock.nowMs() - startedMs - Number(wanted)));
    await bus.start();
    const delays = [1, 40, 730, 5_000, 61_000, 10 * MINUTE_MS, DAY_MS];
    await Promise.all(delays.map((delayMs) => bus.enqueue(Remind, String(delayMs), { delayMs })));
    await harness.pass(6_000);
    await harness.pass(11 * MINUTE_MS);
    await harness.pass(DAY_MS);
    expect([...late.keys()]).toEqual(delays.map(String));
    for (const [wanted, lateMs] of late) {
      expect(lateMs).toBeGreaterThanOrEqual(0);
      expect(lateMs).toBeLessThanOrEqual(100 + Number(wanted) / 100);
    }
    await harness.close();
  });

  it('does not block other jobs, however many are waiting', async () => {
    const harness = new BusWorld({ jobStore: false });
    const bus = harness.bus();
    const seen: string[] = [];
    bus.work(Remind, (job) => void seen.push(job));
    await bus.start();
    const later = Array.from({ length: 5_000 }, (_, at) => `later ${at}`);
    await Promise.all(later.map((job) => bus.enqueue(Remind, job, { delayMs: 60 * MINUTE_MS })));
    await bus.enqueue(Remind, 'soon', { delayMs: 1_000 });
    await bus.enqueue(Remind, 'now');
    await harness.pass(1_200);
    expect(seen).toEqual(['now', 'soon']);
    await harness.pass(61 * MINUTE_MS);
    expect(seen.slice(2).toSorted()).toEqual(later.toSorted());
    await harness.close();
  });

  it('is forwarded without an error, although more bytes than maxPendingSendBytes are due', async () => {
    const harness = new BusWorld({ jobStore: false });
    const errors: string[] = [];
    const logger = { ...silentLogger, error: (line: string) => void errors.push(line), child: () => logger };
    const bus = harness.bus('shop', { logger, limits: { maxPendingSendBytes: 3_000 } });
    let runs = 0;
    bus.work(Remind, () => void runs++);
    await bus.start();
    for (let count = 0; count < 10; count++) await bus.enqueue(Remind, 'x'.repeat(1_000), { delayMs: 1_000 });
    await harness.pass(1_200);
    expect({ runs, errors }).toEqual({ runs: 10, errors: [] });
    await harness.close();
  });

  it('outlives its sender, because workers forward it', async () => {
    const harness = new BusWorld({ jobStore: false });
    const sender = harness.bus('sender');
    await sender.start();
    await sender.enqueue(Remind, 'later', { at: new Date(harness.clock.nowMs() + 30_000) });
    await sender.close();
    const seen: string[] = [];
    const worker = harness.bus('worker');
    worker.work(Remind, (job) => void seen.push(job));
    await worker.start();
    await harness.pass(29_000);
    expect(seen).toEqual([]);
    await harness.pass(1_400);
    expect(seen).toEqual(['later']);
    await harness.close();
  });

  it('is sent immediately if it is already due, and rejected if its time is invalid', async () => {
    const harness = new BusWorld({ jobStore: false });
    const bus = harness.bus();
    await bus.start();
    await bus.enqueue(Remind, 'past', { at: new Date(0) });
    await bus.enqueue(Remind, 'overdue', { delayMs: -60_000 });
    expect(harness.store.partitionsOf('remind')[0]?.endOffset).toBe(2);
    await expect(bus.enqueue(Remind, 'x', { delayMs: NaN })).rejects.toThrow(
      '[MISUSE] remind: delayMs is NaN; it must be a valid time',
    );
    await expect(bus.enqueue(Remind, 'x', { delayMs: 1e12 })).rejects.toThrow('366 days');
    await expect(bus.enqueue(Remind, 'x', { at: new Date(NaN) })).rejects.toThrow('at is Invalid Date');
    await expect(bus.enqueue(Remind, 'x', { delayMs: 1, at: new Date() })).rejects.toThrow(
      'delayMs and at cannot be combined',
    );
    await harness.close();
  });

  it.each([
    ['trunkline.delays', 'shop.inbox'],
    ['trunkline.delays', 'remind.tl-jobs'],
    ['trunkline.delays', 'remind.workers.dead'],
  ])('is not forwarded from %s to %s, whatever its headers say', async (log, target) => {
    const harness = new BusWorld({ jobStore: false });
    const engine = new MemoryEngine({ store: harness.store });
    await engine.start();
    await engine.ensure([delayLogSpec(log), { channel: target, partitions: 1 }]);
    const delayed = (channel: string): OutgoingMessage => {
      const headers = new Map([
        ['tl-delay-for', utf8(channel)],
        ['tl-not-before', utf8('1')],
      ]);
      return { channel: log, partition: 0, value: utf8(channel), headers };
    };
    await engine.publish([delayed(target), delayed('remind')]);
    const bus = harness.bus();
    const seen: string[] = [];
    bus.work(Remind, (job) => void seen.push(job));
    await bus.start();
    await harness.pass(2_000);
    expect({ seen, written: harness.store.partitionsOf(target)[0]?.endOffset }).toEqual({
      seen: ['remind'],
      written: 0,
    });
    await harness.close();
  });
});
