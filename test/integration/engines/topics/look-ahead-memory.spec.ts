// What a subscription holds while its handler is blocked, for messages that take much more memory than they seem to.
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import type { BusEngine, Delivery, OutgoingMessage } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { type RedisServer, describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { Redis } from 'ioredis';

const BUDGET_BYTES = 200_000;
const READ_BYTES = 65_536;
const LARGE = new Uint8Array(50_000);
const SMALL = new Uint8Array(10);

type Content = Pick<OutgoingMessage, 'value' | 'headers'>;
const times = (count: number, value: Uint8Array, headers: [string, Uint8Array][] = []): Content[] =>
  Array.from({ length: count }, () => ({ value, headers: new Map(headers) }));

/** `most` is how many of the messages fit into the budget, with one beyond it. */
const BACKLOGS = {
  'small events': { contents: times(3_000, SMALL), most: 400 },
  'large headers': { contents: times(100, SMALL, [['x-large', LARGE]]), most: 5 },
  'large events': { contents: times(100, LARGE), most: 5 },
};

let engine: BusEngine;
let channels = 0;
afterEach(() => engine.close());

/** Subscribes to a backlog, and blocks the handler at the offset `blockedAt` until `unblock` is called. */
async function consume(created: BusEngine, contents: readonly Content[], blockedAt = 0, readBytes = READ_BYTES) {
  const channel = `backlog-${channels++}`;
  engine = created;
  await engine.start();
  await engine.ensure([{ channel, partitions: 1 }]);
  await engine.publish(contents.map((content) => ({ ...content, channel })));
  const held = { count: 0, peakCount: 0, isFull: false };
  const account = {
    maxBytes: BUDGET_BYTES,
    add: (bytes: number) => void (held.peakCount = Math.max(held.peakCount, (held.count += Math.sign(bytes)))),
    recheckLater: () => void (held.isFull = true),
    close() {},
  };
  const seen: Delivery[] = [];
  let unblock!: () => void;
  const unblocked = new Promise<void>((resolve) => (unblock = resolve));
  const lookAhead = { readBytes, open: () => account };
  const mode = { kind: 'group', group: channel } as const;
  const options = { channels: [channel], mode, order: 'partition', concurrency: 1, from: 'earliest' } as const;
  await engine.subscribe({ ...options, lookAhead }, async (delivery) => {
    seen.push(delivery);
    if (delivery.offset === blockedAt) await unblocked;
  });
  await until('the handler is blocked, and the budget is used', () => seen.length > blockedAt && held.isFull);
  const finish = async (): Promise<void> => {
    unblock();
    await until('the backlog is handled', () => seen.length >= contents.length);
    expect(seen.map(({ offset }) => offset)).toEqual(contents.map((_, offset) => offset));
  };
  return { held, seen, finish };
}

function budgetTests(create: () => BusEngine): void {
  it.each(Object.entries(BACKLOGS))('stays within the budget with %s, and loses none', async (_, backlog) => {
    const { held, seen, finish } = await consume(create(), backlog.contents);
    await until('the running message retains no response', () => {
      const { value } = seen[0]!;
      return value!.buffer.byteLength === value!.byteLength;
    });
    await finish();
    expect(held.peakCount).toBeLessThanOrEqual(backlog.most + 1);
    const sizeOf = ({ value, headers }: Content): string => `${value!.length} ${headers.get('x-large')?.length}`;
    expect(seen.map(sizeOf)).toEqual(backlog.contents.map(sizeOf));
  });
}

describe('a subscription on the broker', () => {
  let broker: EmbeddedBroker;
  beforeAll(
    async () => void (broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' })),
  );
  afterAll(() => broker.close());

  describe.each([
    { compression: 'none', push: true },
    { compression: 'gzip', push: true },
    { compression: 'gzip', push: false },
  ] as const)('with %j', (options) => budgetTests(() => kafka({ brokers: [broker.bootstrap], ...options })));
});

describeUnless(whyLeftOut('redis-server'), 'a subscription on Redis', () => {
  let server: RedisServer;
  beforeAll(async () => void (server = await startRedis()));
  afterAll(() => server.close());

  budgetTests(() => redis({ url: server.url }));

  it('limits a read by its size, although the previous events were small', async () => {
    const sentBytes = (): number => Number(/total_net_output_bytes:(\d+)/.exec(server.cli('info', 'stats'))![1]);
    const before = sentBytes();
    const { held, finish } = await consume(
      redis({ url: server.url }),
      [...times(1_000, SMALL), ...times(200, LARGE)],
      1_000,
    );
    await until('it has read large events', () => held.count >= BUDGET_BYTES / LARGE.length);
    expect(sentBytes() - before).toBeLessThan(20 * LARGE.length);
    await finish();
  });

  /** The commands that Redis runs to read a backlog of large events, with `lua` as the source of those in scripts. */
  async function rangesOf(readBytes: number): Promise<{ source: string; count: number }[]> {
    const client = new Redis(server.url, { lazyConnect: true });
    const monitor = await client.monitor();
    const ranges: { source: string; count: number }[] = [];
    monitor.on('monitor', (_time: string, [name, , , last, , count]: string[], source: string) => {
      if (name!.toLowerCase() === 'xrange' && last === '+') ranges.push({ source, count: Number(count) });
    });
    try {
      await (await consume(redis({ url: server.url }), times(100, LARGE), 0, readBytes)).finish();
      return ranges;
    } finally {
      monitor.disconnect();
      client.disconnect();
    }
  }

  it('does not make Redis load many more large events than it returns', async () => {
    const loaded = (await rangesOf(READ_BYTES)).reduce((sum, { count }) => sum + count, 0);
    expect(loaded).toBeGreaterThanOrEqual(100);
    expect(loaded).toBeLessThan(250);
  });

  it('reads no events in a script if the budget is large', async () => {
    const reads = (await rangesOf(Infinity)).filter(({ count }) => count > 1);
    expect(reads).not.toEqual([]);
    expect(reads.filter(({ source }) => source === 'lua')).toEqual([]);
  });
});
