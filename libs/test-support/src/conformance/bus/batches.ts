import { describe, expect, it } from '@jest/globals';
import {
  type Bus,
  type Interceptor,
  type Message,
  type Queue,
  type WorkOptions,
  fixed,
  json,
  queue,
  topic,
} from '@trunkline/bus';
import { sleep } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS, atLeast } from '../kit.js';

const WAIT_FOR_OTHERS_MS = 20;
/** A batch that nothing holds back starts well within this time. */
const LONG_DUE_MS = 10 * WAIT_FOR_OTHERS_MS;

const outwaitBatch = (): Promise<void> => sleep(nodeClock, LONG_DUE_MS);

export function describeBatches(kit: Kit): void {
  const PATTERNS = {
    worker: (name: string) => queue(name, json<number>(), { partitions: 1 }),
    'worker of tracked jobs': (name: string) => queue(name, json<number>(), { partitions: 1, tracked: true }),
    'worker that owns partitions': (name: string) =>
      queue(name, json<number>(), { partitions: 1, sharing: 'partitions' }),
    subscriber: (name: string) => topic(name, json<number>(), { partitions: 1 }),
  };

  /** Starts a handler whose first batch has the message 0, and runs until `gate` opens. */
  async function blocked(pattern: keyof typeof PATTERNS, more: WorkOptions = {}) {
    const contract = PATTERNS[pattern](kit.name('rows'));
    const bus: Bus = kit.bus('shop');
    const gate = new Gate();
    const batches: number[][] = [];
    const attempts = new Set<number>();
    const write = async (rows: number[], messages: Message[]): Promise<void> => {
      for (const { attempt } of messages) attempts.add(attempt);
      if (batches.push(rows) === 1) await gate.passed;
    };
    const batch = { size: 5, waitMs: WAIT_FOR_OTHERS_MS };
    const options = { batch, order: 'none', retry: { attempts: 1, backoff: fixed(1) }, ...more } as const;
    const handler =
      contract.kind === 'topic' ? bus.subscribe(contract, write, options) : bus.work(contract, write, options);
    const send = (row: number, sendOptions = {}): Promise<unknown> =>
      contract.kind === 'topic' ? bus.publish(contract, row) : bus.enqueue(contract, row, sendOptions);
    await bus.start();
    await send(0);
    await atLeast(1, batches);
    return { bus, group: bus.group(contract as never), contract, options, handler, gate, batches, attempts, send };
  }

  describe.each(Object.keys(PATTERNS) as (keyof typeof PATTERNS)[])('the batches of a %s', (pattern) => {
    it('run one at a time, and the next takes what arrived meanwhile', async () => {
      const { gate, batches, send } = await blocked(pattern);
      for (const row of [1, 2]) {
        await send(row);
        await outwaitBatch();
      }
      expect(batches).toEqual([[0]]);
      gate.open();
      expect(await atLeast(2, batches)).toEqual([[0], [1, 2]]);
    });

    it('follow a stored concurrency', async () => {
      const { group, gate, batches, send } = await blocked(pattern);
      await send(1);
      await outwaitBatch();
      expect(batches).toEqual([[0]]);
      await group.setLimits({ concurrency: 2 });
      expect(await atLeast(2, batches)).toEqual([[0], [1]]);
      gate.open();
    });

    it('do not start during a pause, and use no attempt for it', async () => {
      const { group, handler, gate, batches, attempts, send } = await blocked(pattern);
      await send(1);
      await outwaitBatch();
      const drained = group.drain({ timeoutMs: WAIT_MS });
      await until('it is paused', () => handler.health().state === 'paused', WAIT_MS);
      gate.open();
      await drained;
      expect(batches).toEqual([[0]]);
      await group.resume();
      expect(await atLeast(2, batches)).toEqual([[0], [1]]);
      expect(attempts).toEqual(new Set([1]));
      expect(handler.health()).toMatchObject({ retried: 0, repeated: 0, deadLettered: 0 });
    });

    it('do not start at a shutdown without a free slot, and leave their messages to the next process', async () => {
      const { bus, contract, options, gate, batches, send } = await blocked(pattern);
      await send(1);
      await outwaitBatch();
      const closed = bus.drain(WAIT_MS);
      await sleep(nodeClock, LONG_DUE_MS);
      gate.open();
      await closed;
      expect(batches).toEqual([[0]]);
      const successor = kit.bus('shop');
      const record = (rows: number[]): void => void batches.push(rows);
      if (contract.kind === 'topic') successor.subscribe(contract, record, options);
      else successor.work(contract, record, options);
      await successor.start();
      expect(await atLeast(2, batches)).toEqual([[0], [1]]);
    });

    if (kit.tested.features.globalRates) {
      it('keep a global rate for the messages that waited behind a slow one', async () => {
        const rate = { count: 2, perMs: 500, global: true };
        const { gate, batches, send } = await blocked(pattern, { rate });
        for (const row of [1, 2, 3, 4]) await send(row);
        await sleep(nodeClock, 2 * rate.perMs);
        gate.open();
        await until('all have run', () => batches.flat().length === 5, WAIT_MS);
        expect(Math.max(...batches.map(({ length }) => length))).toBe(rate.count);
      });
    }

    if (pattern === 'subscriber') return;

    it('start at a drain while they fill, so that the permits of a long rate are not lost', async () => {
      const jobs = PATTERNS[pattern](kit.name('rows'));
      const bus = kit.bus('shop');
      const batches: number[][] = [];
      const rate = { count: 3, perMs: 86_400_000, global: kit.tested.features.globalRates };
      const options = { batch: { size: 5, waitMs: 60_000 }, order: 'none', rate } as const;
      let joined = 0;
      const countJoins: Interceptor = (next) => (exchange) => ((joined += 1), next(exchange));
      bus.work(jobs, (rows: number[]) => void batches.push(rows), { ...options, interceptors: [countJoins] });
      await bus.start();
      await Promise.all([0, 1, 2].map((row) => bus.enqueue(jobs, row)));
      await until('the batch is filling', () => joined === 3, WAIT_MS);
      await bus.group(jobs).drain({ timeoutMs: WAIT_MS });
      expect(batches.map((rows) => rows.toSorted((a, b) => a - b))).toEqual([[0, 1, 2]]);
    });

    if (kit.tested.hasJobStore === true && pattern !== 'worker that owns partitions') {
      it('leave later jobs to another worker while one hangs', async () => {
        const { contract, options, handler, gate, batches, send } = await blocked(pattern);
        for (const row of [1, 2, 3]) await send(row);
        await outwaitBatch();
        const other = kit.bus('shop');
        const taken: number[] = [];
        other.work(contract as Queue<number>, (rows: number[]) => void taken.push(...rows), options);
        await other.start();
        expect((await atLeast(3, taken)).toSorted((a, b) => a - b)).toEqual([1, 2, 3]);
        expect({ batches, inFlight: handler.health().inFlight }).toEqual({ batches: [[0]], inFlight: 1 });
        gate.open();
      });
    }

    it('leave out a job that has expired behind a slow one', async () => {
      const { handler, gate, batches, send } = await blocked(pattern);
      const expiresAt = new Date(Date.now() + 1_500);
      await Promise.all([send(1, { expiresAt }), send(2)]);
      await until('the job has expired', () => Date.now() > expiresAt.getTime(), WAIT_MS);
      await sleep(nodeClock, LONG_DUE_MS);
      await send(3);
      await outwaitBatch();
      gate.open();
      await until('it is dropped', () => handler.health().expired === 1 && batches.length === 2, WAIT_MS);
      expect(batches).toEqual([[0], [2, 3]]);
    });
  });
}
