import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { GroupHeartbeat } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { HoldingNetwork } from './holding-network.js';

const CHANNEL = { channel: 'jobs', partitions: 2 };
const MODE = { kind: 'group', group: 'workers' } as const;
const OPTIONS = {
  channels: ['jobs'],
  mode: MODE,
  order: 'none',
  concurrency: 8,
  from: 'earliest',
  isWork: true,
} as const;

let broker: EmbeddedBroker;
const engines: KafkaEngine[] = [];
const finish: (() => void)[] = [];
beforeEach(async () => {
  broker = await EmbeddedBroker.start({ memory: true, set: { 'group.min.session.timeout.ms': '500' } });
});
afterEach(async () => {
  for (const done of finish.splice(0)) done(); // An engine that closes waits for its jobs.
  await Promise.all(engines.splice(0).map((engine) => engine.close()));
  await broker.close();
});

async function startEngine(network?: HoldingNetwork): Promise<KafkaEngine> {
  const options = {
    brokers: [broker.bootstrap],
    graceMs: 1_000,
    defaultLeaseMs: 1_000,
    heartbeatMs: 100,
    commitMs: 10,
  };
  const engine = new KafkaEngine(options, network === undefined ? {} : { network });
  engines.push(engine);
  await engine.start();
  await engine.ensure([CHANNEL]);
  return engine;
}

it('a job that outlives its session does not affect the next assignment of its partition', async () => {
  const network = new HoldingNetwork();
  const [first, second] = [await startEngine(network), await startEngine()];
  const work = (): Promise<void> => new Promise((resolve) => void finish.push(resolve));
  const publishJobs = async (): Promise<void> => {
    const jobs = Array.from({ length: 2 }, () => ({ channel: 'jobs', value: new Uint8Array(1), headers: new Map() }));
    await first.publish(jobs); // One job goes to each partition.
  };
  const lost: number[] = [];
  const member = await first.subscribe(
    { ...OPTIONS, countsCrashes: true, lost: (_, index) => void lost.push(index) },
    work,
  );
  await publishJobs();
  await until('both jobs have started', () => finish.length === 2);
  const other = await second.subscribe(OPTIONS, work); // One partition is now being revoked, and waits for its job.
  await other.close(0);
  network.hold(GroupHeartbeat);
  await until('the session has expired', () => new Set(lost).size === 2);
  const interim = await second.subscribe({ ...OPTIONS, countsCrashes: true, paused: true }, work);
  await until('another member has had both partitions', () => interim.status().assigned.length === 2);
  await interim.close(0);
  network.release(GroupHeartbeat);
  await until('both jobs are redelivered', () => finish.length === 4);
  for (const done of finish.splice(0, 2)) done(); // These late completions must be ignored.
  await publishJobs();
  await until('two more jobs have started', () => finish.length === 4);
  for (const done of finish) done();
  await until('all jobs are committed', async () => (await first.capabilities.lag('jobs', 'workers')) === 0);
  expect(member.status()).toMatchObject({ state: 'running', inFlight: 0 });
});

it('closing a subscription with a running job still commits finished jobs and leaves the group', async () => {
  const engine = await startEngine();
  const member = await engine.subscribe(
    { ...OPTIONS, countsCrashes: true },
    () => new Promise((resolve) => void finish.push(resolve)),
  );
  const job = { channel: 'jobs', value: new Uint8Array(1), headers: new Map() };
  await engine.publish([job, job]);
  await until('both jobs have started', () => finish.length === 2);
  finish[0]!();
  await member.close(0);
  expect(await engine.capabilities.members.count('jobs', 'workers')).toBe(0);
  expect(await engine.capabilities.lag('jobs', 'workers')).toBe(1);
});
