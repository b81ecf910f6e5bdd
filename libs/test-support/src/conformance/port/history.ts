import { describe, expect, it } from '@jest/globals';
import type { BusEngine } from '@trunkline/bus';
import { type Deliver, type HistoryMode, RedeliverAfter, type Subscription } from '@trunkline/bus/engine';
import { type Kit, message, valueOf } from '../kit.js';

function read(
  engine: BusEngine,
  channel: string,
  deliver: Deliver,
  mode: Omit<HistoryMode, 'kind'> = {},
): Promise<Subscription> {
  const options = { channels: [channel], order: 'partition', concurrency: 4, from: 'earliest' } as const;
  return engine.subscribe({ ...options, mode: { kind: 'history', ...mode } }, deliver);
}

/** Reads a history to its end, and returns the sorted values. */
async function all(engine: BusEngine, channel: string, mode: Omit<HistoryMode, 'kind'> = {}): Promise<string[]> {
  const seen: string[] = [];
  const history = await read(engine, channel, async (delivery) => void seen.push(valueOf(delivery) ?? ''), mode);
  await history.ended;
  expect(history.status().state).toBe('closed');
  return seen.toSorted();
}

export function describeHistory(kit: Kit): void {
  describe('history', () => {
    it('delivers the stored messages, and ends', async () => {
      const engine = await kit.engine();
      const channel = await kit.channel(engine, 3);
      const values = Array.from({ length: 30 }, (_, at) => String(at).padStart(2, '0'));
      await engine.publish(values.map((value) => message(channel, value, { keyText: value })));
      expect(await all(engine, channel)).toEqual(values);
      expect(await all(engine, channel)).toEqual(values);
    });

    it('of an empty channel ends immediately', async () => {
      const engine = await kit.engine();
      expect(await all(engine, await kit.channel(engine, 2))).toEqual([]);
    });

    it('excludes messages written after it started', async () => {
      const engine = await kit.engine();
      const channel = await kit.channel(engine, 1);
      await engine.publish(['a', 'b'].map((value) => message(channel, value)));
      const seen: string[] = [];
      const history = await read(engine, channel, async (delivery) => {
        if (seen.length === 0) await engine.publish([message(channel, 'later')]);
        seen.push(valueOf(delivery) ?? '');
      });
      await history.ended;
      expect(seen).toEqual(['a', 'b']);
    });

    it('reads a range of one partition by its offsets', async () => {
      const engine = await kit.engine();
      const channel = await kit.channel(engine, 2);
      const offsets = new Map<string, number>();
      for (const value of ['a', 'b', 'c', 'd']) await engine.publish([message(channel, value, { partition: 1 })]);
      await engine.publish([message(channel, 'other', { partition: 0 })]);
      const note: Deliver = async (delivery) => void offsets.set(valueOf(delivery) ?? '', delivery.offset);
      await (
        await read(engine, channel, note)
      ).ended;
      const range = { partition: 1, since: { offset: offsets.get('b')! }, until: { offset: offsets.get('d')! } };
      expect(await all(engine, channel, range)).toEqual(['b', 'c']);
    });

    it('reads from one time to another', async () => {
      const engine = await kit.engine();
      const channel = await kit.channel(engine, 1);
      const times: number[] = [];
      for (const value of ['a', 'b', 'c']) {
        await engine.publish([message(channel, value)]);
        await nextMillisecond();
      }
      await (
        await read(engine, channel, async ({ timestampMs }) => void times.push(timestampMs))
      ).ended;
      const [, second, third] = times;
      expect(await all(engine, channel, { since: { timeMs: second! } })).toEqual(['b', 'c']);
      expect(await all(engine, channel, { since: { timeMs: second! }, until: { timeMs: third! } })).toEqual(['b']);
      expect(await all(engine, channel, { since: { timeMs: third! + 3_600_000 } })).toEqual([]);
    });

    it('ends only after a rejected message has succeeded', async () => {
      const engine = await kit.engine();
      const channel = await kit.channel(engine, 1);
      await engine.publish([message(channel, 'x')]);
      const attempts: number[] = [];
      const history = await read(engine, channel, async ({ attempt }) => {
        attempts.push(attempt);
        if (attempt < 3) throw new RedeliverAfter(1);
      });
      await history.ended;
      expect(attempts).toEqual([1, 2, 3]);
    });
  });
}

/** Messages written in the same millisecond cannot be distinguished by time. */
async function nextMillisecond(): Promise<void> {
  const startMs = Date.now();
  while (Date.now() <= startMs + 1) await new Promise((resolve) => setImmediate(resolve));
}
