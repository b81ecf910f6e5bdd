import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { BusEngine } from '@trunkline/bus/engine';
import type { EmbeddedCluster } from '@trunkline/engine-embedded';
import type { KafkaEngine } from '@trunkline/engine-kafka';
import { until } from '@trunkline/test-support';
import { startThreeBrokers } from '../../../conformance/cluster-fixture.js';

const HOUR_MS = 3_600_000;

describe('global limits on three brokers', () => {
  let cluster: EmbeddedCluster;
  let engine: KafkaEngine & BusEngine;
  beforeAll(async () => {
    cluster = await startThreeBrokers();
    engine = cluster.kafka();
    await engine.start();
  }, 60_000);
  afterAll(async () => {
    await engine.close();
    await cluster.close();
  }, 60_000);

  const send = (channel: string, id: string, windowMs = HOUR_MS) =>
    engine.publish([{ channel, value: Buffer.from(id), headers: new Map(), dedupe: { id, windowMs } }]);

  it('keep dedupe ids, rate permits, debts and concurrency permits while each node crashes in turn', async () => {
    await engine.ensure([{ channel: 'jobs', partitions: 1 }]);
    let sequence = 0;
    const take = () =>
      engine.capabilities.rates!.acquire({ group: 'jobs.workers', name: 'a', count: 2, perMs: HOUR_MS });
    const acquire = (holderId: string, inUse: number, wanted: number) =>
      engine.capabilities.permits!.update({
        group: 'jobs.workers',
        holderId,
        sequence: sequence++,
        limit: 3,
        inUse,
        wanted,
        leaseMs: HOUR_MS,
      });
    const spend = (name: string, mode: 'try' | 'hold', spendMs: number) =>
      engine.capabilities.rates!.spend({ group: 'trunkline.limit.model', name, mode, spendMs, slackMs: 1_000 });
    await send('jobs', 'first');
    await until('the rate is used up', async () => (await take()).nextMs > 0);
    expect(await acquire('a', 0, 2)).toBe(2);
    for (const node of cluster.nodes) {
      await until('the hold before the crash', () => spend(`before ${node}`, 'hold', HOUR_MS), 60_000);
      await cluster.crash(node);
      await until('the hold during the failover', () => spend(`during ${node}`, 'hold', HOUR_MS), 60_000);
      await Promise.all([send('jobs', 'first'), send('jobs', `without ${node}`)]);
      expect((await until('the coordinator responds', take, 60_000)).isAcquired).toBe(false);
      expect(await acquire('b', 0, 3)).toBe(1);
      await cluster.restart(node);
      await cluster.waitUntilHealthy();
    }
    for (const node of cluster.nodes) await send('jobs', `without ${node}`);
    for (const name of cluster.nodes.flatMap((node) => [`before ${node}`, `during ${node}`])) {
      const { nextMs } = await until('the coordinator responds', () => spend(name, 'try', 1), 60_000);
      expect(nextMs).toBeGreaterThan(0.9 * HOUR_MS);
    }
    expect(await engine.capabilities.lag('jobs', 'nobody')).toBe(4);
  }, 180_000);

  it('reject a dedupe window that outlasts the retention, and invalid limits', async () => {
    await engine.ensure([{ channel: 'short', partitions: 1, retentionMs: 60_000 }]);
    await expect(send('short', 'a')).rejects.toThrow(/dedupeMs \(3600000\) exceeds retention.ms of short/);
    await expect(send('missing', 'a')).rejects.toThrow(/topic missing does not exist/);
    await expect(engine.capabilities.rates!.acquire({ group: 'g', name: '', count: 0, perMs: 1 })).rejects.toThrow(
      /count must be from 1/,
    );
    const spend = { group: 'g', name: '', mode: 'charge', spendMs: NaN, slackMs: 0 } as const;
    await expect(engine.capabilities.rates!.spend(spend)).rejects.toThrow(/spendMs must be from 0 to 86400000/);
  });
});
