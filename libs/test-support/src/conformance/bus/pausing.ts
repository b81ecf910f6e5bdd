import { describe, expect, it } from '@jest/globals';
import { type Bus, type RegisteredHandler, json, queue, topic } from '@trunkline/bus';
import { Gate, type Kit, WAIT_MS, atLeast, rejection } from '../kit.js';
import { until } from '../../until.js';

/** A bus and its registered worker. */
interface Worker {
  readonly bus: Bus;
  readonly handler: RegisteredHandler;
}

export function describeBusPausing(kit: Kit): void {
  const jobs = () => queue(kit.name('jobs'), json<number>(), { partitions: 2 });

  const work = (of: ReturnType<typeof jobs>, handler: (job: number) => void | Promise<void>): Worker => {
    const bus = kit.bus('worker');
    return { bus, handler: bus.work(of, handler) };
  };

  const state = ({ handler }: Worker): string => handler.health().state;

  describe('paused groups', () => {
    it('are paused and resumed in every process', async () => {
      const send = jobs();
      const seen: number[] = [];
      const workers = [1, 2].map(() => work(send, (job) => void seen.push(job)));
      await Promise.all(workers.map(({ bus }) => bus.start()));
      const admin = kit.bus('admin');
      await admin.start();
      const group = admin.group(send);
      expect(group.name).toBe(`${send.name}.workers`);
      await group.pause();
      await until('all are paused', () => workers.every((worker) => state(worker) === 'paused'), WAIT_MS);
      if (kit.tested.crashes) await until('health is up', () => workers[0]?.bus.health().status === 'up', WAIT_MS);
      expect(workers[0]?.bus.health()).toMatchObject({
        status: 'up',
        lanes: [{ reason: 'its group is paused in all processes' }],
      });
      expect(await group.isPaused()).toBe(true);
      await Promise.all([1, 2, 3, 4].map((job) => admin.enqueue(send, job, { key: String(job) })));
      await group.drain();
      expect(seen).toEqual([]);
      await group.resume();
      await atLeast(4, seen);
      expect(new Set(seen)).toEqual(new Set([1, 2, 3, 4]));
      expect(await group.isPaused()).toBe(false);
    });

    it('stay paused for members that start later, without affecting other groups', async () => {
      const [send, other] = [jobs(), jobs()];
      const before = kit.bus('admin');
      await before.start();
      await before.group(send).pause();
      if (kit.tested.features.durable) await kit.restart();
      const admin = kit.bus('admin');
      await admin.start();
      const seen: number[] = [];
      const bus = kit.bus('worker');
      const handler = bus.work(send, (job) => void seen.push(job));
      await admin.enqueue(send, 1);
      await bus.start();
      expect(handler.health().state).toBe('paused');
      const late = bus.work(other, (job) => void seen.push(job));
      await late.ready();
      await admin.enqueue(other, 2);
      await atLeast(1, seen);
      expect(seen).toEqual([2]);
      await admin.group(send).resume();
      await atLeast(2, seen);
    });

    it('are drained once no handler runs in any process', async () => {
      const send = jobs();
      const gate = new Gate();
      const started: number[] = [];
      const done: number[] = [];
      const workers = [1, 2].map(() =>
        work(send, async (job) => {
          started.push(job);
          await gate.passed;
          done.push(job);
        }),
      );
      await Promise.all(workers.map(({ bus }) => bus.start()));
      const admin = kit.bus('admin');
      await admin.start();
      await admin.enqueue(send, 1);
      await atLeast(1, started);
      expect(await rejection(admin.group(send).drain({ timeoutMs: 700 }))).toMatchObject({ code: 'TIMED_OUT' });
      const drained = admin.group(send).drain();
      gate.open();
      await drained;
      expect(done).toEqual([1]);
    });

    it('are independent of the pause state of their handlers', async () => {
      const send = jobs();
      const worker = work(send, () => {});
      await worker.bus.start();
      const group = worker.bus.group(send);
      await group.pause();
      await until('it is paused', () => state(worker) === 'paused', WAIT_MS);
      worker.handler.resume();
      expect(state(worker)).toBe('paused');
      worker.handler.pause();
      await group.resume();
      await until('the group is resumed', () => worker.handler.health().reason === undefined, WAIT_MS);
      expect(state(worker)).toBe('paused');
      worker.handler.resume();
      expect(state(worker)).toBe('running');
    });

    it('do not affect other groups of the same topic', async () => {
      const placed = topic(kit.name('placed'), json<number>(), { partitions: 1 });
      const bus = kit.bus('shop');
      const seen: string[] = [];
      const handlers = ['mail', 'stock'].map((group) =>
        bus.subscribe(placed, (order) => void seen.push(`${group} ${order}`), { group }),
      );
      await bus.start();
      await bus.group(placed, 'shop.mail').pause();
      await until('one is paused', () => handlers[0]?.health().state === 'paused', WAIT_MS);
      await bus.publish(placed, 7);
      await atLeast(1, seen);
      expect(seen).toEqual(['stock 7']);
      await bus.group(placed, 'shop.mail').resume();
      await atLeast(2, seen);
    });
  });
}
