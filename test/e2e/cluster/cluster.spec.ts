import { afterEach, describe, expect, it } from '@jest/globals';
import { itUnless, until } from '@trunkline/test-support';
import { RecoveryApp } from '../recovery-app.js';
import type { Send } from './history.js';
import type { StoreName } from './job-queues.js';
import { LOG_WORKLOAD_SETTINGS } from './log-workloads.js';
import type { FaultName } from './nemesis.js';
import { type Nodes, startApacheKafkaNodes, startTrunklineNodes } from './nodes.js';
import { type Recorder, type Target, newClient } from './recorder.js';
import { type RunOptions, type RunResult, run, summarize } from './run.js';
import { volumesUnavailableReason } from './volume.js';

const RUNS = Number(process.env['RUNS'] ?? 2);
const SECONDS = Number(process.env['SECONDS'] ?? 60);
const SEED = Number(process.env['SEED'] ?? Date.now() % 1_000_000);
/** `CLUSTER=kafka` runs against Apache Kafka, to validate the test itself. */
const IS_KAFKA = process.env['CLUSTER'] === 'kafka';
const PORT = Number(process.env['PORT'] ?? 23_192);
/** The number of concurrent runs, each on its own cluster. Runs mostly wait, so they can share the cores. */
const CONCURRENT_RUNS = Number(process.env['AT_ONCE'] ?? 1);
const PORTS_PER_RUN = 10;
/** The partition that loses records in the unclean election test. */
const PARTITION = 0;
const KINDS: readonly FaultName[] = ['kill', 'kill', 'kill-two', 'pause', 'stop', 'roll', 'wipe', 'slow', 'half-open', 'isolate', 'cut']; // prettier-ignore
const noVolumes = IS_KAFKA ? 'its nodes share a disk' : volumesUnavailableReason();
const ALL_FAULTS: readonly FaultName[] = noVolumes === undefined ? [...KINDS, 'crowded', 'full'] : KINDS;
/** `FAULTS=kill,full` restricts the run to those faults. */
const FAULTS = ALL_FAULTS.filter((fault) => process.env['FAULTS']?.split(',').includes(fault) ?? true);
if (FAULTS.length === 0) throw new Error(`FAULTS names none of ${[...new Set(ALL_FAULTS)].join(', ')}`);

/** Every third seed keeps its queues in the log-based store, which is the only one on Apache Kafka. */
const storeOf = (seed: number): StoreName => (IS_KAFKA || seed % 3 === 0 ? 'log' : 'server');

const start = (port = PORT, settings: Readonly<Record<string, string>> = {}): Promise<Nodes> =>
  IS_KAFKA
    ? startApacheKafkaNodes(port, settings)
    : startTrunklineNodes({ port, proxied: true, volumes: noVolumes === undefined, settings });

async function oneRun(index: number, options: RunOptions): Promise<RunResult> {
  const nodes = await start(PORT + (index % CONCURRENT_RUNS) * PORTS_PER_RUN, LOG_WORKLOAD_SETTINGS);
  try {
    const result = await run(nodes, options);
    console.log(`${nodes.name}, ${summarize(options, result)}`);
    return result;
  } finally {
    await nodes.close();
  }
}

describe('a three-node cluster under faults', () => {
  let nodes: Nodes | undefined;
  let app: RecoveryApp | undefined;
  afterEach(async () => {
    await app?.close();
    await nodes?.close();
  }, 60_000);

  itUnless(noVolumes, 'includes full disks in the injected faults', async () => expect(ALL_FAULTS).toContain('full'));

  const seeds = Array.from({ length: RUNS }, (_, index) => SEED + index);
  const runs: Promise<RunResult>[] = [];
  const startRun = (index: number): void => {
    const seed = seeds[index]!;
    const pending = oneRun(index, { seed, store: storeOf(seed), seconds: SECONDS, faults: FAULTS });
    pending.catch(() => {}); // The test of this seed awaits the promise and reports the error.
    runs.push(pending);
  };
  it.each(seeds)(`loses, duplicates and reorders nothing: seed %d, ${SECONDS} s`, async (seed) => {
    const index = seed - SEED;
    while (runs.length < Math.min(index + CONCURRENT_RUNS, RUNS)) startRun(runs.length);
    const result = await runs[index]!;
    expect(result.anomalies.slice(0, 10)).toEqual([]);
    expect(result.jobs.anomalies.slice(0, 10)).toEqual([]);
    expect(result.jobs.useLeases).toBe(storeOf(seed) === 'server');
    expect(result.jobs.deadLettered).toBeGreaterThan(0);
    expect(result.missedByGroup).toBe(0);
    expect(result.errors).toEqual([]);
    const { anomalies, errors, committed, aborted, removed } = result.logs!;
    expect(anomalies.slice(0, 10)).toEqual([]);
    expect(errors).toEqual([]);
    expect(committed).toBeGreaterThan(0);
    expect(aborted).toBeGreaterThan(1); // One is left to time out.
    expect(removed).toBeGreaterThan(0);
  }, SECONDS * 2_000 + 300_000); // prettier-ignore

  it('detects the loss that acks=1 allows, when the leader is killed while its followers are paused', async () => {
    nodes = await start();
    const options: RunOptions = {
      seed: SEED,
      store: storeOf(SEED),
      seconds: 0,
      acks: 1,
      faults: async (cluster, recorder) => {
        for (const id of [2, 3]) cluster.pause(id);
        await waitForWrites('the leader accepts writes alone', recorder);
        await cluster.kill(1);
        for (const id of [2, 3]) cluster.resume(id);
        await waitForWrites('the other nodes accept writes', recorder);
        await cluster.start(1);
      },
    };
    const result = await run(nodes, options);
    console.log(`${nodes.name}, acks=1, ${summarize(options, result)}`);
    expect(result.anomalies.map(({ kind }) => kind)).toContain('lost-write');
  }, 300_000); // prettier-ignore

  const noProxies = IS_KAFKA ? 'its nodes have no proxies' : undefined;
  itUnless(noProxies, 'detects the loss that an unclean election of an out-of-sync replica allows', async () => {
    // The leader has to shrink its ISR before it is demoted, which takes a session timeout.
    nodes = await start(PORT, { 'replica.lag.time.max.ms': '2000', 'broker.session.timeout.ms': '15000' });
    app = new RecoveryApp();
    await app.workBefore(nodes.bootstrap);
    const options: RunOptions = {
      seed: SEED,
      store: storeOf(SEED),
      seconds: 0,
      topicConfigs: { 'min.insync.replicas': '1', 'unclean.leader.election.enable': 'true' },
      faults: async (cluster, recorder) => {
        const leader = await leaderOf(PARTITION, recorder.target);
        const proxy = cluster.proxy!(leader);
        const hold = { kind: 'hold' } as const;
        for (const id of cluster.ids.filter((other) => other !== leader)) proxy.set(id, { to: hold, back: hold });
        // The leader's outgoing connections still work, so it can ask the controller on another node to shrink the ISR.
        await waitForWrites('the leader accepts writes alone', recorder, PARTITION);
        await cluster.kill(leader);
        await waitForWrites('an out-of-sync replica is the leader', recorder, PARTITION);
        proxy.heal();
        await cluster.start(leader);
      },
    };
    const result = await run(nodes, options);
    console.log(`${nodes.name}, unclean election, ${summarize(options, result)}`);
    expect(result.anomalies.map(({ kind }) => kind)).toContain('lost-write');
    await app.checkAfter(nodes.bootstrap);
  }, 300_000); // prettier-ignore
});

/** Waits until records sent after this call are acknowledged, in the given partition or in any. */
async function waitForWrites(description: string, { history }: Recorder, partition?: number): Promise<void> {
  const from = history.sends.length;
  const isNew = (send: Send): boolean =>
    send.outcome === 'acknowledged' && (partition === undefined || send.partition === partition);
  await until(description, () => history.sends.slice(from).filter(isNew).length > 50, 60_000);
}

async function leaderOf(partition: number, { bootstrap, topic }: Target): Promise<number> {
  const client = newClient(bootstrap, 'recorder-leader');
  const described = await client.admin().topics.describe([topic]);
  await client.close();
  return described.value(topic).partitions[partition]!.leader!;
}
