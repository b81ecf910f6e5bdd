import { describe, expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { nodeClock } from '@trunkline/platform';
import { Scan, type ScanBudget } from './scan.js';
import { StreamLimiter } from './stream-limiter.js';

const BUDGET: ScanBudget = { results: 1_000, messages: 1_000, bytes: 1_000_000, timeMs: 60_000 };
const COUNT = 100;
const NEVER = new AbortController().signal;

async function setUp(budget: Partial<ScanBudget> = {}, visit = () => {}, channels = ['a']) {
  const engine = memory();
  await engine.start();
  await engine.ensure([{ channel: 'a', partitions: 1 }]);
  await engine.publish(Array.from({ length: COUNT }, () => ({ channel: 'a', value: null, headers: new Map() })));
  const ranges = channels.map((channel) => ({ channel, partition: 0, start: 0, end: COUNT }));
  const matcher = { mayMatch: () => true, matches: () => (visit(), true) };
  const query = { order: 'newest', matcher, keep: ({ offset }: { offset: number }) => offset } as const;
  return new Scan({ engine, clock: nodeClock, hider: { hide: async (records) => [...records] } }, ranges, query, {
    ...BUDGET,
    ...budget,
  });
}

async function drain(scan: Scan<number>, signal = NEVER) {
  const offsets: number[] = [];
  for await (const matches of scan.run(signal)) offsets.push(...matches);
  return offsets;
}

function blockForOneMs() {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
}

describe('Scan', () => {
  it('reports a partition that it cannot read, keeps it for later, and reads the others', async () => {
    const scan = await setUp({}, undefined, ['deleted', 'a']);
    expect(await drain(scan)).toHaveLength(COUNT);
    expect(scan.unread).toEqual([
      { channel: 'deleted', partition: 0, reason: expect.stringContaining('does not exist') },
    ]);
    expect(scan.progress).toMatchObject({ scanned: COUNT, remaining: COUNT });
  });

  it('stops in the middle of a window at its time limit, without skipping that window', async () => {
    const scan = await setUp({ timeMs: 5 }, blockForOneMs);
    expect(await drain(scan)).toEqual([]);
    expect([scan.stop, scan.unread, scan.remaining[0]?.end]).toEqual(['time', [], COUNT]);
  });

  it('lets the event loop run while it reads, so that it can be cancelled', async () => {
    const cancelled = new AbortController();
    let visited = 0;
    const scan = await setUp({}, () => {
      if (visited++ === 0) setImmediate(() => cancelled.abort());
      blockForOneMs();
    });
    expect(await drain(scan, cancelled.signal)).toEqual([]);
    expect(visited).toBeLessThan(COUNT / 2);
  });
});

describe('StreamLimiter', () => {
  it('rejects a stream over the limit until another one ends', async () => {
    async function* values() {
      yield* [1, 2];
    }
    const limiter = new StreamLimiter(1, 'searches');
    const first = limiter.run(values());
    await first.next();
    await expect(limiter.run(values()).next()).rejects.toMatchObject({ status: 429 });
    await first.return();
    expect(await limiter.run(values()).next()).toEqual({ done: false, value: 1 });
  });
});
