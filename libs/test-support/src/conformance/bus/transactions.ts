import { describe, expect, it } from '@jest/globals';
import {
  type Bus,
  type Message,
  type PublishOptions,
  type Queue,
  type RegisteredHandler,
  Reject,
  type RetryPolicy,
  type Topic,
  fixed,
  json,
  queue,
  topic,
} from '@trunkline/bus';
import type { Kit } from '../kit.js';
import { until } from '../../until.js';

/** A cluster's first transaction waits for the transaction state topic to be created. */
const FIRST_MS = 45_000;
/** With jitter, the actual backoff is at least half of this. */
const PAUSE_MS = 2_000;

/** The input of a transactional handler. */
interface Source<T> {
  readonly contract: Topic<T> | Queue<T>;
  send(bus: Bus, value: T, options?: PublishOptions): Promise<void>;
  handle(bus: Bus, handler: (value: T, message: Message) => void | Promise<void>): RegisteredHandler;
}

function sourceOf<T>(kit: Kit, partitions: number, retry: Partial<RetryPolicy>): Source<T> {
  if (kit.tested.transactsOnlyTopics === true) {
    const contract = topic(kit.name('bill'), json<T>(), { partitions });
    return {
      contract,
      send: (bus, value, options) => bus.publish(contract, value, options),
      handle: (bus, handler) => bus.subscribe(contract, handler, { transactional: true, from: 'earliest', retry }),
    };
  }
  const contract = queue(kit.name('bill'), json<T>(), { partitions, retry });
  return {
    contract,
    send: (bus, value, options) => bus.enqueue(contract, value, options),
    handle: (bus, handler) => bus.work(contract, handler, { transactional: true }),
  };
}

export function describeBusTransactions(kit: Kit): void {
  describe('transactional handlers', () => {
    it('publish their sends on success, and none from failed attempts', async () => {
      const retry = { attempts: 3, backoff: fixed(10) };
      const Bill = sourceOf<number>(kit, 1, retry);
      const Paid = topic(kit.name('paid'), json<string>(), { partitions: 1 });
      const seen: string[] = [];
      let held: Message | undefined;
      const bus = kit.bus('shop');
      let lastCauseId: string | undefined;
      bus.subscribe(Paid, (text, { causeId }) => {
        seen.push(text);
        lastCauseId = causeId;
      });
      const handler = Bill.handle(bus, async (bill, message) => {
        await bus.publish(Paid, `${bill}, attempt ${message.attempt}`, { cause: message });
        if (bill === 1 && message.attempt < 3) throw new Error('not yet');
        if (bill === 2) throw new Reject('never');
        if (bill === 3) held = message;
      });
      await bus.start();
      for (const bill of [1, 2, 3]) await Bill.send(bus, bill);
      await until('the last is paid', () => seen.includes('3, attempt 1'), FIRST_MS);
      expect(seen).toEqual(['1, attempt 3', '3, attempt 1']);
      expect(lastCauseId).toBe(held!.id);
      expect(handler.health()).toMatchObject({ handled: 2, retried: 2, deadLettered: 1 });
      await expect(bus.publish(Paid, 'late', { cause: held! })).rejects.toThrow('[MISUSE] the transaction is over');
      const jobs = Bill.contract.kind === 'queue' ? Bill.contract : queue(kit.name('remind'), json<number>());
      const delayed = bus.enqueue(jobs, 4, { cause: held!, delayMs: 9 });
      const why = jobs === Bill.contract ? 'a delayed job' : 'is on the';
      await expect(delayed).rejects.toThrow(`[UNSUPPORTED] ${jobs.name}: ${why}`);
      const letters: number[] = [];
      for await (const { attempts } of bus.deadLetters(bus.group(Bill.contract).name).list()) letters.push(attempts);
      expect(letters).toEqual([1]);
    });

    it('forward a backlog exactly once, and in the order of each key', async () => {
      const retry = { attempts: 100, backoff: fixed(10) };
      const Bill = sourceOf<number>(kit, 2, retry);
      const Paid = topic(kit.name('paid'), json<number>(), { partitions: 2 });
      const bills = Array.from({ length: 600 }, (_, index) => 1_000 + index);
      const seen: number[] = [];
      const bus = kit.bus('shop');
      bus.subscribe(Paid, (bill) => void seen.push(bill), { broadcast: true });
      await bus.start();
      await Promise.all(bills.map((bill) => Bill.send(bus, bill, { key: `account-${bill % 3}` })));
      const pay = async (bill: number, message: Message): Promise<void> => {
        await bus.publish(Paid, bill, { key: `account-${bill % 3}`, cause: message });
        if (bill % 250 === 0 && message.attempt === 1) throw new Error('not yet');
      };
      await Bill.handle(bus, pay).ready();
      await until('the last of each key is paid', () => bills.slice(-3).every((bill) => seen.includes(bill)), FIRST_MS);
      const byKey = (all: readonly number[]): number[] => all.toSorted((left, right) => (left % 3) - (right % 3));
      expect(byKey(seen)).toEqual(byKey(bills));
    });

    it('continue their attempts and backoff in the next process, and repeat nothing that was committed', async () => {
      const retry = { attempts: 3, backoff: fixed(PAUSE_MS) };
      const Bill = sourceOf<string>(kit, 1, retry);
      const runs: string[] = [];
      const failedMs: number[] = [];
      const sender = kit.bus('shop');
      await sender.start();
      for (const bill of ['before', 'bad', 'behind']) await Bill.send(sender, bill);
      for (const turn of [1, 2, 3]) {
        const bus = kit.bus('shop');
        const handle = (bill: string, { attempt }: Message): void => {
          runs.push(`${bill}, attempt ${attempt}`);
          if (bill !== 'bad') return;
          failedMs.push(Date.now());
          if (turn < 3) handler.pause(); // The next process makes the next attempt.
          throw new Error('not yet');
        };
        const handler = Bill.handle(bus, handle);
        await bus.start();
        const isDone = (): boolean => (turn < 3 ? failedMs.length >= turn : runs.includes('behind, attempt 1'));
        await until(`process ${turn} has done its part`, isDone, FIRST_MS);
        await bus.drain(FIRST_MS);
      }
      const bad = [1, 2, 3].map((attempt) => `bad, attempt ${attempt}`);
      expect(runs).toEqual(['before, attempt 1', ...bad, 'behind, attempt 1']);
      expect(failedMs[2]! - failedMs[0]!).toBeGreaterThan(0.9 * PAUSE_MS);
    });
  });
}
