import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import type { BusEngine } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { type RedisServer, describeUnless, startRedisCluster, until, whyLeftOut } from '@trunkline/test-support';

const WAIT_MS = 60_000;
const PARTITIONS = 12;

describeUnless(whyLeftOut('redis-server'), 'the Redis engine on a cluster with replicas', () => {
  let servers: readonly RedisServer[] = [];
  let engine: BusEngine;
  beforeAll(async () => {
    servers = await startRedisCluster(1);
    engine = redis({ nodes: servers.map(({ port }) => `127.0.0.1:${port}`), graceMs: 3_000, defaultLeaseMs: 3_000 });
    await engine.start();
  }, WAIT_MS);
  afterEach(() => engine.close());
  afterAll(async () => void (await Promise.all(servers.map((server) => server.close()))));

  const publish = async (values: readonly string[]): Promise<void> => {
    const messages = values.map((value) => ({
      channel: 'orders',
      key: utf8(value),
      value: utf8(value),
      headers: new Map(),
    }));
    await engine.publish(messages);
  };

  const read = async (group: string): Promise<ReadonlySet<string>> => {
    const seen = new Set<string>();
    await engine.subscribe(
      { channels: ['orders'], mode: { kind: 'group', group }, order: 'key', concurrency: 8, from: 'earliest' },
      async ({ value }) => void seen.add(fromUtf8(value ?? new Uint8Array())),
    );
    return seen;
  };
  /** Whether the master's replica has caught up with it. */
  const isReplicated = (master: RedisServer): boolean => {
    const text = master.cli('info', 'replication');
    return /master_repl_offset:(\d+)/.exec(text)?.[1] === /slave0:.*,offset=(\d+)/.exec(text)?.[1];
  };

  it('continues with all replicated messages after a master fails permanently', async () => {
    await engine.ensure([{ channel: 'orders', partitions: PARTITIONS }]);
    const values = (when: string): readonly string[] => Array.from({ length: 300 }, (_, index) => `${when} ${index}`);
    const early = await read('early');
    await publish(values('before'));
    await until('the first messages are consumed', () => early.size === 300, WAIT_MS);
    const masters = servers.filter((server) => server.cli('role').startsWith('master'));
    await until('the replicas have caught up', () => masters.every(isReplicated), WAIT_MS);
    await masters[0]?.kill();
    const isAccepted = (): Promise<boolean> =>
      publish(values('after')).then(
        () => true,
        () => false,
      );
    await until('every partition accepts messages', isAccepted, WAIT_MS);
    await until('the later messages are consumed', () => early.size === 600, WAIT_MS);
    const late = await read('late');
    await until('a new group has consumed all messages', () => late.size === 600, WAIT_MS);
    expect(masters).toHaveLength(3);
  });
});
