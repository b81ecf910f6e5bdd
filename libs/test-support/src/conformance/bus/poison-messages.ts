import { describe, expect, it } from '@jest/globals';
import { type DeadLetter, Reject, every, fixed, invalidPayload, json, queue, text, topic } from '@trunkline/bus';
import { type Kit, WAIT_MS, atLeast, message, textOf } from '../kit.js';
import { until } from '../../until.js';

/** Messages that can never be handled become dead letters, and block no other message. */
export function describePoison(kit: Kit): void {
  const jobsOf = (options: { readonly priorities?: boolean } = {}) =>
    queue(kit.name('jobs'), json<number>(), { partitions: 1, retry: { attempts: 2, backoff: fixed(1) }, ...options });

  const lettersOf = async (group: string): Promise<DeadLetter[]> => {
    const bus = kit.bus('inspector');
    await bus.start();
    const letters: DeadLetter[] = [];
    for await (const letter of bus.deadLetters(group).list()) letters.push(letter);
    return letters;
  };

  describe('poison messages', () => {
    it('that fail validation are dead-lettered immediately, with the error', async () => {
      const jobs = jobsOf();
      const even = json<number>();
      const strict = {
        ...even,
        decode: async (bytes: Uint8Array) => {
          const job = await even.decode(bytes);
          if (job % 2 === 1) throw invalidPayload([{ path: '', message: `${job} is odd` }]);
          return job;
        },
      };
      const bus = kit.bus('shop');
      const seen: number[] = [];
      bus.work(queue(jobs.name, strict, { partitions: 1 }), (job) => void seen.push(job));
      const sender = kit.bus('sender');
      await Promise.all([bus.start(), sender.start()]);
      for (const job of [1, 2]) await sender.enqueue(jobs, job, { key: 'k' });
      await atLeast(1, seen);
      expect(seen).toEqual([2]);
      expect(await lettersOf(`${jobs.name}.workers`)).toMatchObject([
        { attempts: 0, error: { code: 'INVALID_PAYLOAD', text: expect.stringContaining('1 is odd') } },
      ]);
    });

    it('without a value, or with too many headers, do not block their key', async () => {
      const jobs = jobsOf();
      const bus = kit.bus('shop');
      const seen: number[] = [];
      const handler = bus.work(jobs, (job) => void seen.push(job));
      await bus.start();
      const engine = await kit.engine();
      const many = new Map(Array.from({ length: 150 }, (_, at) => [`x-${at}`, new Uint8Array(1)]));
      await engine.publish([
        { ...message(jobs.name, '', { keyText: 'k' }), value: null },
        message(jobs.name, '1', { keyText: 'k', headers: many }),
        message(jobs.name, '2', { keyText: 'k' }),
      ]);
      await atLeast(1, seen);
      expect(seen).toEqual([2]);
      expect(handler.health()).toMatchObject({ deadLettered: 2, retried: 0 });
      const letters = await lettersOf(`${jobs.name}.workers`);
      expect(letters.map(({ value, error }) => [textOf(value), error.code])).toEqual([
        [undefined, 'DECODE_FAILED'],
        ['1', 'DECODE_FAILED'],
      ]);
    });

    it('that keep failing get 15 attempts by default, and a run of a schedule five', async () => {
      const bus = kit.bus(kit.name('shop'));
      const [jobs, events] = [queue(kit.name('jobs'), text()), topic(kit.name('events'), text(), { partitions: 1 })];
      const runs = { job: 0, event: 0, tick: 0 };
      const fail = (name: keyof typeof runs): never => {
        throw new Error(`run ${++runs[name]} failed`);
      };
      const options = { retry: { backoff: fixed(1) } };
      let firstMs: number | undefined;
      const handlers = [
        bus.work(jobs, () => fail('job'), options),
        bus.subscribe(events, () => fail('event'), options),
        bus.schedule('tick', every(1_000), ({ atMs }) => void (atMs === (firstMs ??= atMs) && fail('tick')), options),
      ];
      await bus.start();
      await Promise.all([bus.enqueue(jobs, 'job'), bus.publish(events, 'event')]);
      await until('all are dead-lettered', () => handlers.every((each) => each.health().deadLettered > 0), WAIT_MS);
      expect(runs).toEqual({ job: 15, event: 15, tick: 5 });
    });

    it('of the maximum size are dead-lettered intact, with their headers', async () => {
      const letters = queue(kit.name('letters'), text(), { partitions: 1 });
      const bus = kit.bus('shop');
      const handler = bus.work(letters, () => {
        throw new Reject('x'.repeat(5_000));
      });
      await bus.start();
      const large = 'y'.repeat(1_048_576);
      await bus.enqueue(letters, large, { headers: { 'x-note': 'z'.repeat(10_000) } });
      await until('it is dead-lettered', () => handler.health().deadLettered === 1, WAIT_MS);
      const [letter] = await lettersOf(`${letters.name}.workers`);
      expect(letter?.value?.byteLength).toBe(large.length);
      expect(textOf(letter?.headers.get('x-note'))).toHaveLength(10_000);
    });

    it('in a batch never reach its handler', async () => {
      const jobs = jobsOf();
      const bus = kit.bus('shop');
      const batches: number[][] = [];
      const handler = bus.work(jobs, (list: number[]) => void batches.push(list), {
        batch: { size: 4, waitMs: 10_000 },
        order: 'none',
      });
      await bus.start();
      const engine = await kit.engine();
      await engine.publish(['0', 'not a number', '2', '{', '4', '5'].map((value) => message(jobs.name, value)));
      await until(
        'all are finished',
        () => batches.flat().length === 4 && handler.health().deadLettered === 2,
        WAIT_MS,
      );
      expect(batches).toEqual([[0, 2, 4, 5]]);
    });

    it('with high priority are redriven with high priority', async () => {
      const jobs = jobsOf({ priorities: true });
      const bus = kit.bus('shop');
      const seen: (readonly [number, boolean])[] = [];
      let isBroken = true;
      const handler = bus.work(jobs, (job, message) => {
        if (isBroken) throw new Reject('not yet');
        seen.push([job, message.channel === `${jobs.name}.high` || message.header('tl-priority') === '1']);
      });
      await bus.start();
      await bus.enqueue(jobs, 1, { priority: 'high' });
      await bus.enqueue(jobs, 2);
      await until('both are dead-lettered', () => handler.health().deadLettered === 2, WAIT_MS);
      isBroken = false;
      expect(await bus.deadLetters(`${jobs.name}.workers`).redrive()).toMatchObject({ redriven: 2 });
      await atLeast(2, seen);
      expect(new Map(seen)).toEqual(
        new Map([
          [1, true],
          [2, false],
        ]),
      );
    });

    it('of a broadcast are retried only by the process that failed', async () => {
      const changed = topic(kit.name('changed'), text(), { partitions: 1 });
      const seen: string[] = [];
      const handlers = ['sound', 'broken'].map((name) => {
        const bus = kit.bus('cache', { retry: { attempts: 3, backoff: fixed(1) } });
        const handler = bus.subscribe(
          changed,
          (_, { attempt }) => {
            seen.push(`${name} ${attempt}`);
            if (name === 'broken') throw new Error('no room');
          },
          { broadcast: true },
        );
        return { bus, handler };
      });
      await Promise.all(handlers.map(({ bus }) => bus.start()));
      await handlers[0]!.bus.publish(changed, 'prices');
      await until('it is dead-lettered', () => handlers[1]!.handler.health().deadLettered === 1, WAIT_MS);
      await atLeast(4, seen);
      expect(seen.toSorted()).toEqual(['broken 1', 'broken 2', 'broken 3', 'sound 1']);
      expect(await lettersOf(`${changed.name}.cache.broadcast`)).toHaveLength(1);
    });

    it('of a schedule affect one run only', async () => {
      const bus = kit.bus(kit.name('reports'));
      const runs: number[] = [];
      const handler = bus.schedule(
        'tick',
        every(1_000),
        ({ atMs }) => {
          runs.push(atMs);
          if (atMs === runs[0]) throw new Error('the first one fails');
        },
        { retry: { attempts: 2, backoff: fixed(1) } },
      );
      await bus.start();
      await until('two runs have succeeded', () => handler.health().handled >= 2, WAIT_MS);
      await until('the first run is dead-lettered', () => handler.health().deadLettered > 0, WAIT_MS);
      expect(runs.filter((atMs) => atMs === runs[0])).toHaveLength(2);
      expect(handler.health()).toMatchObject({ retried: 1, deadLettered: 1 });
    });
  });
}
