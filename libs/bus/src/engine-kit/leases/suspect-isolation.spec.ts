import { describe, expect, it } from '@jest/globals';
import { Cluster, LEASE_MS, NEVER, done } from '../../../test/lease-cluster.js';
import type { Deliver } from '../../core/engine.js';
import { RedeliverAfter } from '../../core/errors/engine-errors.js';

describe('crashes', () => {
  it('are charged to the poison jobs, and at most twice to the others', async () => {
    const cluster = new Cluster();
    cluster.add(300, (index) => (index % 2 === 0 ? undefined : `key ${index % 7}`));
    const crashes = new Map<number, number>();
    const start = (): void => {
      const member = cluster.member(
        async (delivery) => {
          crashes.set(delivery.offset, delivery.crashes ?? 0);
          if (![150, 153].includes(delivery.offset) || delivery.crashes === 5) return await cluster.sleep(1);
          member.crash();
          cluster.clock.after(LEASE_MS + 10, start);
          await NEVER;
        },
        { concurrency: 10 },
      );
    };
    start();
    await cluster.finish();
    expect([...crashes].filter(([, count]) => count > 2).toSorted(([a], [b]) => a - b)).toEqual([
      [150, 5],
      [153, 5],
    ]);
    expect([...crashes.values()].filter((count) => count === 2).length).toBeGreaterThan(0);
  });

  it('do not make the jobs of a worker that was killed once run alone', async () => {
    const cluster = new Cluster();
    for (let index = 0; index < 4; index++) cluster.store.add(undefined, { crashes: 1 });
    const { dispatcher } = cluster.member(() => NEVER, { concurrency: 4 });
    await cluster.pass(10);
    expect(dispatcher.inFlight).toBe(4);
  });

  it.each([2, 4])('delay other jobs by one suspect at most, and show in the status: %i crashes', async (crashes) => {
    const cluster = new Cluster();
    for (let index = 0; index < 8; index++) cluster.store.add(undefined, { crashes });
    const deliver: Deliver = ({ offset }) => cluster.sleep(offset < 8 ? 10_000 : 1);
    const { dispatcher, offsets, started } = cluster.member(deliver, { concurrency: 16 });
    await cluster.pass(100);
    cluster.add(100);
    expect(dispatcher.status([]).notice).toContain(`jobs/0/0 was interrupted by ${crashes} crashes`);
    await cluster.pass(10_500);
    expect(offsets()).toHaveLength(101);
    expect(cluster.store.requests.length).toBeLessThan(30);
    expect(await cluster.finish()).toBeLessThan(7 * 11_500);
    expect(started.slice(101).map((delivery) => delivery.crashes)).toEqual(Array(7).fill(crashes));
    expect(dispatcher.status([]).notice).toBeUndefined();
  });

  it('do not starve suspects while other jobs keep the member busy', async () => {
    const cluster = new Cluster();
    for (let index = 0; index < 3; index++) cluster.store.add(undefined, { crashes: 2 });
    cluster.add(400);
    const { offsets } = cluster.member(({ offset }) => cluster.sleep(offset < 3 ? 2_000 : 200), { concurrency: 4 });
    await cluster.pass(15_000);
    expect(offsets().filter((offset) => offset < 3)).toEqual([0, 1, 2]);
  });

  it.each([
    ['let a suspect join a long job if no other member takes it', 2, [0, 1]],
    ['never let a suspect join another job before it could be dead-lettered', 4, [0]],
  ])('%s', async (_, crashes, expected) => {
    const cluster = new Cluster();
    cluster.add(1);
    const { offsets } = cluster.member(() => NEVER, { concurrency: 4 });
    await cluster.pass(10);
    cluster.store.add(undefined, { crashes });
    await cluster.pass(10_000);
    expect(offsets()).toEqual(expected);
  });

  it('let suspects wait idly for a permit, and then run each while no other is leased', async () => {
    const cluster = new Cluster();
    for (let index = 0; index < 3; index++) cluster.store.add(undefined, { crashes: 2 });
    const permitAtMs = cluster.clock.monotonicMs() + 60_000;
    const waiting = new Set<number>();
    const waitingBesideRuns: number[] = [];
    const deliver: Deliver = async ({ offset }) => {
      const waitMs = permitAtMs - cluster.clock.monotonicMs();
      waiting.delete(offset);
      if (waitMs <= 0) return void waitingBesideRuns.push(waiting.size);
      const until = (again: () => void) => {
        const timer = cluster.clock.after(waitMs, again);
        waiting.add(offset);
        return { cancel: () => (waiting.delete(offset), timer.cancel()) };
      };
      throw new RedeliverAfter(waitMs, { until });
    };
    const { started } = cluster.member(deliver, { concurrency: 4 });
    await cluster.pass(5_000);
    expect(started).toHaveLength(3);
    await cluster.pass(54_000);
    expect(started.length).toBeLessThan(15);
    expect(await cluster.finish()).toBeLessThan(3_000);
    expect(waitingBesideRuns).toEqual([0, 0, 0]);
  });

  it('leave a suspect to an idle member while a long job runs', async () => {
    const cluster = new Cluster();
    cluster.add(1);
    const busy = cluster.member(() => NEVER, { concurrency: 4 });
    await cluster.pass(10);
    cluster.store.add(undefined, { crashes: 2 });
    await cluster.pass(500);
    expect(busy.dispatcher.status([]).stalledMs).toBeGreaterThan(400);
    const idle = cluster.member(done);
    await cluster.pass(1_000);
    expect([busy.offsets(), idle.offsets()]).toEqual([[0], [1]]);
  });
});
