import { describe, expect, it } from '@jest/globals';
import { type Bus, type Recurrence, every, json, queue } from '@trunkline/bus';
import { type Kit, WAIT_MS, atLeast } from '../kit.js';
import { until } from '../../until.js';

const HOUR_MS = 3_600_000;

export function describeBusDelays(kit: Kit): void {
  const reminders = () => queue(kit.name('remind'), json<number>(), { partitions: 2 });

  describe('delayed jobs', () => {
    // On a busy machine jobs become overdue together and then run in any order. Punctuality is tested in virtual time.
    it('never run early, and do not block later jobs that are due sooner', async () => {
      const remind = reminders();
      const bus = kit.bus('clock');
      const seen: { readonly job: number; readonly atMs: number }[] = [];
      bus.work(remind, (job) => void seen.push({ job, atMs: Date.now() }));
      await bus.start();
      await bus.enqueue(remind, HOUR_MS, { delayMs: HOUR_MS, key: 'ada' });
      const startMs = Date.now();
      const later = [900, 150, 500].map((delayMs) => bus.enqueue(remind, delayMs, { delayMs, key: 'ada' }));
      await Promise.all([...later, bus.enqueue(remind, 0, { key: 'ada' })]);
      const jobs = (): Set<number> => new Set(seen.map(({ job }) => job));
      await until('four jobs', () => jobs().size >= 4, WAIT_MS);
      expect(jobs()).toEqual(new Set([0, 150, 500, 900]));
      for (const { job, atMs } of seen) expect(atMs - startMs).toBeGreaterThanOrEqual(job);
    });

    it('outlive their sender', async () => {
      const remind = reminders();
      const sender = kit.bus('sender');
      await sender.start();
      await Promise.all([1, 2, 3].map((job) => sender.enqueue(remind, job, { delayMs: 300 })));
      await sender.close();
      const seen: number[] = [];
      const bus = kit.bus('worker');
      bus.work(remind, (job) => void seen.push(job));
      await bus.start();
      await until('all three', () => new Set(seen).size === 3, WAIT_MS);
    });

    it('drive a schedule, which runs in one process of its service and moves to another when that one closes', async () => {
      const service = kit.name('reports');
      const runs: { readonly by: Bus; readonly atMs: number }[] = [];
      const buses = [kit.bus(service), kit.bus(service)];
      for (const by of buses) by.schedule('tick', every(1_000), ({ atMs }) => void runs.push({ by, atMs }));
      await Promise.all(buses.map((bus) => bus.start()));
      await atLeast(runs.length + 3, runs, 'runs');
      const first = runs.at(-1)!.by;
      await first.drain(5_000);
      await until(
        'the other process has run it twice',
        () => runs.filter(({ by }) => by !== first).length >= 2,
        WAIT_MS,
      );
      const times = runs.map(({ atMs }) => atMs);
      expect(times).toEqual([...new Set(times)].toSorted((left, right) => left - right));
    });

    it('keep a schedule across a restart: a missed run happens late, once', async () => {
      const service = kit.name('reports');
      let dueMs = 0;
      const once: Recurrence = {
        text: 'once, soon',
        next: (afterMs) => {
          if (dueMs === 0) dueMs = afterMs + 3_000;
          return afterMs < dueMs ? dueMs : undefined;
        },
      };
      const runs: number[] = [];
      const start = async (): Promise<void> => {
        const bus = kit.bus(service);
        bus.schedule('report', once, ({ atMs }) => void runs.push(atMs));
        await bus.start();
      };
      await start();
      await kit.restart();
      await until('it is due', () => Date.now() > dueMs);
      await start();
      expect(await atLeast(1, runs, 'runs')).toEqual([dueMs]);
    });
  });
}
