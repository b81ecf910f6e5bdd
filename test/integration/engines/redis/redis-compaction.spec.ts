import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type BusEngine, text, topic } from '@trunkline/bus';
import { type HistoryMode, readHistory } from '@trunkline/bus/engine';
import type { RedisEngine, RedisOptions } from '@trunkline/engine-redis';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import {
  type RedisServer,
  describeUnless,
  startRedis,
  startRedisCluster,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { RedisFixture, collect } from '../redis-fixture.js';

type Update = readonly [key: string, value: string | null];

const updates = (count: number, keys: number): Update[] =>
  Array.from({ length: count }, (_, index) => [`key${index % keys}`, String(index)]);

function write(engine: BusEngine, channel: string, all: readonly Update[]): Promise<void> {
  return engine.publish(
    all.map(([key, value]) => ({
      channel,
      key: utf8(key),
      value: value === null ? null : utf8(value),
      headers: new Map(),
    })),
  );
}

async function stored(engine: BusEngine, channel: string, mode: Omit<HistoryMode, 'kind'> = {}): Promise<Update[]> {
  const found: Update[] = [];
  for await (const { key, value } of readHistory({ engine, clock: nodeClock }, channel, mode))
    found.push([fromUtf8(key!), value && fromUtf8(value)]);
  return found;
}

describeUnless(whyLeftOut('redis-server'), 'a compacted topic on Redis', () => {
  const fixture = new RedisFixture();
  let server: RedisServer;
  beforeAll(async () => {
    server = await startRedis('--appendonly', 'no');
  });
  afterAll(() => server.close());

  async function open(channel: string, options: RedisOptions = {}): Promise<RedisEngine> {
    const engine = await fixture.engine({ url: server.url, compactionLagMs: 3_600_000, ...options });
    await engine.ensure([{ channel, compact: true }]);
    return engine;
  }

  /** A group of another process reads the topic, which makes it compact what is due. Resolves once `length` entries are left. */
  async function compact(channel: string, length: number, options: RedisOptions = {}): Promise<void> {
    const engine = await open(channel, { compactionLagMs: 0, ...options });
    const group = randomUUID();
    const { subscription } = await collect(engine, channel, { kind: 'group', group });
    await until(`${length} entries are left`, () => Number(server.cli('xlen', `tl:{${channel}/0}:log`)) <= length);
    await subscription.close(0);
    await engine.deleteGroup(group);
    await engine.close();
  }

  it('keeps the latest value of each key of an existing stream, while several processes compact it', async () => {
    const engine = await open('backlog');
    const all = updates(3_000, 7);
    await write(engine, 'backlog', all);
    expect(await stored(engine, 'backlog')).toHaveLength(3_000);
    server.cli('config', 'resetstat');
    await Promise.all([compact('backlog', 7), compact('backlog', 7)]);
    expect(await stored(engine, 'backlog')).toEqual(all.slice(-7));
    expect(server.cli('info', 'commandstats')).toContain('cmdstat_xdel:calls=6,');
    await write(engine, 'backlog', [['key0', 'new']]);
    await compact('backlog', 7);
    expect(await stored(engine, 'backlog')).toEqual([
      ...all.slice(-7).filter(([key]) => key !== 'key0'),
      ['key0', 'new'],
    ]);
  });

  it('keeps a tombstone for its retention, and a value that follows it', async () => {
    const engine = await open('deleted');
    await write(engine, 'deleted', [
      ['tea', '1'],
      ['milk', '1'],
      ['tea', null],
      ['milk', null],
    ]);
    await compact('deleted', 2);
    expect(await stored(engine, 'deleted')).toEqual([
      ['tea', null],
      ['milk', null],
    ]);
    await write(engine, 'deleted', [['tea', '2']]);
    await compact('deleted', 1, { tombstoneRetentionMs: 0 });
    expect(await stored(engine, 'deleted')).toEqual([['tea', '2']]);
    expect(server.cli('hkeys', 'tl:{deleted/0}:latest').trim().split('\n').toSorted()).toEqual(['cursor', 'ktea']);
  });

  it('waits for a group that has not read the messages', async () => {
    const engine = await open('audited');
    const group = { kind: 'group', group: 'audit' } as const;
    await (await collect(engine, 'audited', group)).subscription.close(0);
    const writer = await open('audited', { compactionLagMs: 0 });
    await write(writer, 'audited', updates(5, 1));
    await writer.close(); // It runs a last step.
    const { values } = await collect(engine, 'audited', group);
    await until('the group has no lag', async () => (await engine.capabilities.lag('audited', 'audit')) === 0);
    expect(values).toEqual(['0', '1', '2', '3', '4']);
    await compact('audited', 1);
  });

  it('is read across gaps without a report of lost data', async () => {
    const engine = await open('gaps');
    const live = await collect(engine, 'gaps', { kind: 'broadcast' });
    await write(engine, 'gaps', [['first', 'kept'], ...updates(100, 1), ...updates(50, 50)]);
    await compact('gaps', 51);
    expect(await stored(engine, 'gaps', { until: { offset: 60 } })).toEqual([['first', 'kept']]);
    expect(await stored(engine, 'gaps', { since: { offset: 30 } })).toEqual(updates(50, 50));
    await until('the live reader has all', () => live.values.at(-1) === '49');
    expect(fixture.warnings).toBe('');
  });

  it('shows a reader the messages that replace lost ones, although the entry at its cursor was compacted', async () => {
    const engine = await open('replaced');
    const live = await collect(engine, 'replaced', { kind: 'broadcast' });
    await write(engine, 'replaced', updates(3, 1));
    await until('it has read them', () => live.values.length === 3);
    // The state after a failover, new writes and compaction, none of which the reader has seen.
    const timeMs = Date.now() + 5;
    const add = (seq: number): string =>
      `redis.call('XADD', KEYS[1], '${seq}-${timeMs}', 'value', 'new${seq}', 'key', '${seq}')`;
    const rewrite = `redis.call('DEL', KEYS[1]) ${add(1)} ${add(4)} redis.call('SET', KEYS[2], 4) redis.call('HSET', KEYS[3], 'cursor', '4-${timeMs}')`;
    server.cli('eval', rewrite, '3', ...['log', 'end', 'latest'].map((name) => `tl:{replaced/0}:${name}`));
    await until('it has the last message', () => live.values.includes('new4'));
    expect(live.values.slice(3)).toEqual(['new1', 'new4']);
    expect(fixture.warnings).toContain('replaced/0 was truncated or replaced');
  });

  it('gives a catching-up reader a key that is rewritten and compacted during the read', async () => {
    const engine = await open('racing');
    await write(engine, 'racing', [...updates(2_000, 2_000), ['late', 'old']]);
    const values = new Map<string, string>();
    for await (const { key, value } of readHistory({ engine, clock: nodeClock }, 'racing', { catchUp: true })) {
      values.set(fromUtf8(key!), fromUtf8(value!));
      if (values.size > 1) continue;
      await write(engine, 'racing', [['late', 'new']]);
      await compact('racing', 2_001);
    }
    expect(values.get('late')).toBe('new');
  });

  it('is compacted on a Redis Cluster, and loads as a table', async () => {
    const servers = await startRedisCluster();
    fixture.defer(() => Promise.all(servers.map((each) => each.close())));
    const options = { nodes: servers.map(({ port }) => `127.0.0.1:${port}`), compactionLagMs: 100 };
    const Prices = topic('prices', text(), { compact: true, partitions: 4 });
    const engine = await fixture.engine(options);
    await engine.ensure([{ channel: 'prices', compact: true, partitions: 4 }]);
    await write(engine, 'prices', updates(400, 20));
    const bus = fixture.bus(options);
    const table = bus.table(Prices);
    await bus.start();
    await until('it is compacted', async () => (await stored(engine, 'prices')).length === 20);
    await table.ready();
    expect(new Map(table)).toEqual(new Map(updates(400, 20)));
  }, 60_000);
});
