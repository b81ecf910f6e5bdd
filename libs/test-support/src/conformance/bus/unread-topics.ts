import { describe, expect, it } from '@jest/globals';
import { type Bus, type Queue, json, queue } from '@trunkline/bus';
import { JOB_HEADER } from '@trunkline/bus/engine';
import { busInternals } from '@trunkline/bus/internal';
import { Gate, type Kit, WAIT_MS, atLeast, bytesOf, message, subscribe } from '../kit.js';

const PARTITIONS = 3;

/** Queues whose topic another producer has created and written to. */
export function describeUnreadTopics(kit: Kit): void {
  /** Sends the numbers below `count`. The remainder of a division by `PARTITIONS` is a job's key and partition. */
  async function produce(channel: string, count: number, kind?: string): Promise<void> {
    const engine = await kit.engine();
    await engine.ensure([{ channel, partitions: PARTITIONS, isWork: true }]);
    const headers = new Map(kind === undefined ? [] : [[JOB_HEADER.kind, bytesOf(kind)]]);
    await engine.publish(
      Array.from({ length: count }, (_, job) =>
        message(channel, String(job), { keyText: String(job % PARTITIONS), partition: job % PARTITIONS, headers }),
      ),
    );
  }

  const isStored = (bus: Bus, jobs: Queue<number>): Promise<boolean> => bus.supports(jobs, 'jobStore');

  describe('a topic that another producer has created', () => {
    it('goes to the job store with its backlog when several workers start together', async () => {
      const jobs = queue(kit.name('jobs'), json<number>(), { tracked: true, priorities: true });
      const chart = jobs.jobKind('chart', json<number>());
      await produce(jobs.name, 30, 'chart');
      const [gate, seen] = [new Gate(), [] as number[]];
      const buses = [kit.bus('shop'), kit.bus('shop')];
      for (const bus of buses) {
        bus.declare([jobs]);
        bus.work(chart, (job) => gate.passed.then(() => void seen.push(job)));
      }
      await Promise.all(buses.map((bus) => bus.start()));
      const stage = await busInternals(buses[0]!).connection.engine.capabilities.jobs!.moves.stageOf(jobs.name);
      gate.open();
      expect(stage).toBe('stored');
      await atLeast(30, seen);
      await buses[1]!.job(chart, (await buses[1]!.enqueue(chart, 30, { key: '0' })).id).result();
      const byKey = seen.toSorted((left, right) => (left % PARTITIONS) - (right % PARTITIONS));
      const ofKey = (key: number): number[] => Array.from({ length: key === 0 ? 11 : 10 }, (_, at) => 3 * at + key);
      expect(byKey).toEqual([0, 1, 2].flatMap(ofKey));
    });

    it('stays log-based with its backlog if its group has finished some jobs', async () => {
      const jobs = queue(kit.name('jobs'), json<number>());
      await produce(jobs.name, 1);
      const [gate, seen] = [new Gate(), [] as unknown[]];
      const earlier = await subscribe(await kit.engine(), jobs.name, `${jobs.name}.workers`, async () => {
        seen.push('earlier');
      });
      await atLeast(1, seen);
      await earlier.close(WAIT_MS);
      await produce(jobs.name, 1);
      const bus = kit.bus('shop');
      bus.work(jobs, (_, { offset }) => (seen.push(offset), gate.passed));
      await bus.start();
      const result = { seen: await atLeast(2, seen), isStored: await isStored(bus, jobs) };
      gate.open();
      expect(result).toEqual({ seen: ['earlier', 1], isStored: false });
    });

    it('is left to a worker that owns partitions, also after a sender has used it', async () => {
      const jobs = queue(kit.name('jobs'), json<number>());
      await produce(jobs.name, 3);
      const [api, worker] = [kit.bus('api'), kit.bus('shop')];
      await api.start();
      await api.enqueue(jobs, 3);
      const seen: number[] = [];
      worker.work(jobs, (job) => void seen.push(job), { order: 'partition' });
      await worker.start();
      await atLeast(4, seen);
      expect(await isStored(worker, jobs)).toBe(false);
    });

    it("runs none of its backlog for a worker with from: 'latest'", async () => {
      const jobs = queue(kit.name('jobs'), json<number>());
      await produce(jobs.name, 3);
      const [bus, seen] = [kit.bus('shop'), [] as number[]];
      bus.work(jobs, (job) => void seen.push(job), { from: 'latest' });
      await bus.start();
      await bus.enqueue(jobs, 3, { key: '0' });
      expect(await atLeast(1, seen)).toEqual([3]);
    });
  });
}
