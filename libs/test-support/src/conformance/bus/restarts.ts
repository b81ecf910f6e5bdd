import { describe, expect, it } from '@jest/globals';
import { type Bus, Reject, call, json, queue } from '@trunkline/bus';
import { Gate, type Kit, WAIT_MS, atLeast, ticks } from '../kit.js';
import { until } from '../../until.js';

/** Processes that start, stop and restart while there is work. */
export function describeRestarts(kit: Kit): void {
  const jobsOf = (partitions = 1) => queue(kit.name('jobs'), json<number>(), { partitions });

  describe('starting and stopping processes', () => {
    it('may register a handler late, which gets the backlog or only new jobs', async () => {
      const jobs = [jobsOf(), jobsOf()] as const;
      const bus = kit.bus('shop');
      await bus.start();
      for (const each of jobs) await bus.enqueue(each, 1);
      const seen: string[] = [];
      const handlers = [
        bus.work(jobs[0], (job) => void seen.push(`earliest ${job}`)),
        bus.work(jobs[1], (job) => void seen.push(`latest ${job}`), { from: 'latest' }),
      ];
      await Promise.all(handlers.map((handler) => handler.ready()));
      for (const each of jobs) await bus.enqueue(each, 2);
      await atLeast(3, seen);
      expect(seen.toSorted()).toEqual(['earliest 1', 'earliest 2', 'latest 2']);
    });

    it('may close one handler, whose work moves to others while its process continues', async () => {
      const jobs = jobsOf(2);
      const other = jobsOf();
      const seen: string[] = [];
      const [first, second] = ['first', 'second'].map((name) => {
        const bus = kit.bus('shop');
        const handler = bus.work(jobs, (job) => void seen.push(`${name} ${job}`));
        if (name === 'first') bus.work(other, (job) => void seen.push(`other ${job}`));
        return { bus, handler };
      }) as [{ bus: Bus; handler: ReturnType<Bus['work']> }, { bus: Bus; handler: ReturnType<Bus['work']> }];
      await Promise.all([first.bus.start(), second.bus.start()]);
      await first.handler.close(5_000);
      await until('the other worker has all partitions', () => second.handler.health().assigned.length === 2, WAIT_MS);
      for (let job = 0; job < 6; job++) await first.bus.enqueue(jobs, job, { key: String(job) });
      await first.bus.enqueue(other, 1);
      await atLeast(7, seen);
      expect(seen.toSorted()).toEqual(['other 1', ...[0, 1, 2, 3, 4, 5].map((job) => `second ${job}`)]);
    });

    if (kit.tested.features.durable) {
      it('keep finished, dead-lettered and redriven jobs as they were across a restart', async () => {
        const jobs = jobsOf(2);
        const group = `${jobs.name}.workers`;
        const seen: number[] = [];
        let isBroken = true;
        const start = async () => {
          const bus = kit.bus('shop');
          const handler = bus.work(jobs, (job) => {
            if (isBroken && job > 2) throw new Reject('not yet');
            seen.push(job);
          });
          await bus.start();
          return { bus, handler };
        };
        const before = await start();
        for (const job of [1, 2, 3, 4]) await before.bus.enqueue(jobs, job, { key: String(job) });
        await until(
          'two jobs are dead-lettered',
          () => before.handler.health().deadLettered === 2 && seen.length === 2,
          WAIT_MS,
        );
        isBroken = false;
        expect(await before.bus.deadLetters(group).redrive({ limit: 1 })).toMatchObject({ redriven: 1 });
        await atLeast(3, seen);
        await before.bus.drain(5_000);
        await kit.restart();
        const after = await start();
        expect(await after.bus.deadLetters(group).redrive()).toMatchObject({ matched: 1, redriven: 1 });
        await atLeast(4, seen);
        expect(seen.toSorted((left, right) => left - right)).toEqual([1, 2, 3, 4]);
      });
    }

    if (!kit.tested.features.partitionedBroadcast) return;

    it('may be responders, and every request gets a reply meanwhile', async () => {
      const twice = call(kit.name('twice'), {
        request: json<number>(),
        reply: json<number>(),
        timeoutMs: 60_000,
        partitions: 4,
        ...kit.callOptions,
      });
      const client = kit.bus('front');
      const responder = async (): Promise<Bus> => {
        const bus = kit.bus('back');
        bus.respond(twice, async (number) => {
          await ticks(2);
          return number * 2;
        });
        await bus.start();
        return bus;
      };
      let current = await responder();
      await client.start();
      let [isOver, sent] = [false, 0];
      const wrong: unknown[] = [];
      const callers = Array.from({ length: 8 }, async () => {
        while (!isOver) {
          const number = sent++;
          const reply: unknown = await client.request(twice, number).catch((reason: unknown) => reason);
          if (reply !== number * 2) wrong.push(reply);
        }
      });
      try {
        for (let round = 0; round < 3; round++) {
          const before = sent;
          const next = await responder();
          await until('more requests were sent', () => sent > before + 50, WAIT_MS);
          await current.drain(10_000);
          current = next;
        }
      } finally {
        isOver = true;
      }
      await Promise.all(callers);
      expect(wrong).toEqual([]);
    });

    it('may be callers, and a reply to a closed one does not disturb others with the same inbox', async () => {
      const rpc = call(kit.name('ask'), {
        request: json<number>(),
        reply: json<number>(),
        partitions: 1,
        ...kit.callOptions,
      });
      const limits = { inboxPartitions: 1 };
      const service = kit.name('front');
      const [gone, staying, server] = [kit.bus(service, { limits }), kit.bus(service, { limits }), kit.bus('back')];
      const gate = new Gate();
      const started: number[] = [];
      const handler = server.respond(rpc, async (input) => {
        started.push(input);
        if (input === 1) await gate.passed;
        return input * 10;
      });
      await Promise.all([gone, staying, server].map((bus) => bus.start()));
      const lost = gone.request(rpc, 1).catch((reason: unknown) => reason);
      await atLeast(1, started);
      await gone.close();
      expect(await lost).toMatchObject({ code: 'CLOSED' });
      const reply = staying.request(rpc, 2);
      gate.open();
      expect(await reply).toBe(20);
      await until(
        'both requests are finished',
        () => handler.health().handled + handler.health().expired === 2,
        WAIT_MS,
      );
      expect(await staying.request(rpc, 3)).toBe(30);
      expect(staying.health().lateReplies).toBe(0);
    });
  });
}
