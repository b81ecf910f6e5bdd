import { Bus } from '@trunkline/bus';
import { wrapEngine } from '@trunkline/bus/engine';
import { claimCheck, folder } from '@trunkline/claims';
import { EmbeddedBroker, EmbeddedCluster } from '@trunkline/engine-embedded';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom, stderrLogger } from '@trunkline/platform';
import { newClient } from '../../../e2e/cluster/recorder.ts';
import { CENTURY_MS } from '../application.mjs';

const BROKER_SETTINGS = {
  'group.initial.rebalance.delay.ms': '0',
  'log.cleaner.backoff.ms': '100',
  'offsets.topic.num.partitions': '2',
  // The metadata is then stored both as a snapshot and as later records.
  'metadata.log.max.record.bytes.between.snapshots': '4096',
};

/**
 * Opens the store that the scenarios of one fixture share. Brokers and claims use the working directory. If the
 * settings enable SASL, a single node serves it on `saslPort`.
 */
export async function openStore({ store: name, url, saslPort }, brokerSettings, nodes = 3) {
  const host = await startBrokers(name, saslPort, { ...BROKER_SETTINGS, ...brokerSettings }, nodes);
  return {
    name,
    url,
    saslPort,
    host,
    newClient: () => newClient(host.bootstrap, 'upgrade'),
    /** A clock whose wall time is `ms` ahead of this process's. */
    clockAhead: (ms) => Object.create(nodeClock, { nowMs: { value: () => nodeClock.nowMs() + ms } }),
    async startBus(service, options) {
      const engine = host?.engine() ?? redisEngine(url);
      const claims = claimCheck({ store: folder('claims'), thresholdBytes: 8_192 });
      const ports = { clock: nodeClock, random: nodeRandom, logger: stderrLogger('warn') };
      const bus = new Bus({ service, engine: withFixedHost(engine), claims, ...ports, ...options });
      await bus.start();
      return { bus, engine };
    },
  };
}

/** Announcements name the host, and a fixture must not depend on the machine that wrote it. */
function withFixedHost(engine) {
  return wrapEngine(engine, {
    get capabilities() {
      return { ...engine.capabilities, runtime: { ...engine.capabilities.runtime, host: 'shop-1' } };
    },
  });
}

async function startBrokers(name, saslPort, set, nodes) {
  const options = { dataDir: 'broker', set, logger: stderrLogger('warn') };
  if (name === 'single-node') {
    const sasl =
      saslPort === undefined || !('sasl.enabled.mechanisms' in set) ? '' : `,SASL_PLAINTEXT://127.0.0.1:${saslPort}`;
    return await EmbeddedBroker.start({ ...options, listeners: `PLAINTEXT://127.0.0.1:0${sasl}` });
  }
  if (name !== 'cluster') return undefined;
  const cluster = await EmbeddedCluster.start({ ...options, nodes });
  await cluster.waitUntilHealthy(60_000);
  return cluster;
}

/** Redis expires keys by its own clock, so every channel that has a retention gets a century. */
function redisEngine(url) {
  const engine = redis({ url, durability: 'none', compactionLagMs: 0 });
  const ensure = engine.ensure.bind(engine);
  engine.ensure = (specs) => ensure(specs.map((spec) => (spec.compact ? spec : { ...spec, retentionMs: CENTURY_MS })));
  const jobs = engine.capabilities?.jobs;
  const open = jobs?.open.bind(jobs);
  if (jobs !== undefined) jobs.open = (spec) => open({ ...spec, retentionMs: CENTURY_MS });
  return engine;
}
