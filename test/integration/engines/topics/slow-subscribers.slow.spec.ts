import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, jest } from '@jest/globals';
import {
  type TestProcess,
  apacheKafkaVersion,
  describeUnless,
  freePort,
  startApacheKafka,
  startBrokerProcess,
  startProcess,
  startRedis,
  until,
  whyLeftOut,
} from '@trunkline/test-support';

jest.setTimeout(300_000);

const KAFKA_PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) + 176;
/** Longer than a session. */
const OUTAGE_MS = 14_000;
/** Long enough for a rebalance to finish. */
const SETTLE_MS = 4_000;

interface Server {
  readonly address: string;
  readonly graceMs?: number;
  readonly process?: { kill(): Promise<void>; start(): Promise<unknown>; close(): Promise<void> };
}

const embedded = async (): Promise<Server> => ({ address: 'embedded' });

async function redis(): Promise<Server> {
  const server = await startRedis();
  return { address: server.url, process: server };
}

async function apacheKafka(): Promise<Server> {
  const server = await startApacheKafka({ port: KAFKA_PORT });
  return { address: server.bootstrap, process: server };
}

const withShortSessions = async (): Promise<Server> => ({ ...(await apacheKafka()), graceMs: 10_000 });

async function broker(): Promise<Server> {
  const [port, dir] = [await freePort(), mkdtempSync(join(tmpdir(), 'trunkline-subscribers-'))];
  let server = await startBrokerProcess(port, dir);
  const start = async () => (server = await startBrokerProcess(port, dir));
  const close = () => server.kill().then(() => rmSync(dir, { recursive: true }));
  return { address: `127.0.0.1:${port}`, process: { kill: () => server.kill(), start, close } };
}

interface Service {
  readonly server: Server;
  /** The instance that runs the event. */
  readonly owner: TestProcess;
  readonly others: readonly TestProcess[];
  readonly addInstance: () => Promise<unknown>;
}

/** Counts the runs of an event. `disturb` is called during the first. */
async function runsOf(
  startServer: () => Promise<Server>,
  count: number,
  event: string,
  disturb?: (service: Service) => Promise<void>,
): Promise<number> {
  const server = await startServer();
  const instances: TestProcess[] = [];
  const args = [server.address, 'orders', event, String(server.graceMs ?? '')];
  const addInstance = () =>
    startProcess('test/integration/engines/topics/slow-subscriber.mjs', args, {}, (spawned) => instances.push(spawned));
  const starts = (name: string) => instances.flatMap(({ lines }) => lines.filter((line) => line === `started ${name}`));
  try {
    while (instances.length < count) await addInstance();
    await sleep(SETTLE_MS);
    instances[0]!.child.kill('SIGHUP');
    const owner = await until('the event runs', () =>
      instances.find(({ lines }) => lines.includes(`started ${event}`)),
    );
    await disturb?.({ server, owner, others: instances.filter((each) => each !== owner), addInstance });
    for (const { child } of instances) child.kill('SIGUSR2');
    await until('the next event runs', () => starts('next').length > 0 || starts(event).length > count + 1, 120_000);
    await sleep(SETTLE_MS);
    return starts(event).length;
  } finally {
    await Promise.all(instances.map((each) => each.kill()));
    await server.process?.close();
  }
}

/** Meanwhile another instance leaves, if there is one, and a new one joins. */
async function stopOwner({ owner, others, addInstance }: Service): Promise<void> {
  owner.child.kill('SIGSTOP');
  const deployed = others[0]?.stop().then(() => sleep(20_000).then(addInstance));
  await sleep(60_000);
  owner.child.kill('SIGCONT');
  await Promise.all([deployed, sleep(SETTLE_MS)]);
}

async function restartServer({ server }: Service): Promise<void> {
  await server.process!.kill();
  await sleep(OUTAGE_MS);
  await server.process!.start();
  await sleep(OUTAGE_MS);
}

for (const [name, server, missing] of [
  ['the broker', broker, undefined],
  ['Redis', redis, whyLeftOut('redis-server')],
] as const) {
  describeUnless(missing, `a subscriber with default settings on ${name}`, () => {
    it.concurrent.each([1, 3])('handles an event once if it is stopped for 60 s (%i instances)', async (count) => {
      expect(await runsOf(server, count, 'wait', stopOwner)).toBe(1);
    });

    it.concurrent.each([1, 2])('handles an event once if it blocks for 14 s (%i instances)', async (count) => {
      expect(await runsOf(server, count, 'block 14000')).toBe(1);
    });

    it.concurrent.each([1, 3])('handles an event once if the server restarts (%i instances)', async (count) => {
      expect(await runsOf(server, count, 'wait', restartServer)).toBe(1);
    });

    it.concurrent('loses its partitions long before leaseMs if it is killed', async () => {
      const killOwner = async ({ owner, others }: Service) => {
        await owner.kill();
        await until('the other instance has the event', () => others[0]!.lines.includes('started wait'), 20_000);
      };
      expect(await runsOf(server, 2, 'wait', killOwner)).toBe(2);
    });
  });
}

describe('a subscriber with default settings on the embedded engine', () => {
  it.concurrent.each([14_000, 70_000])('handles an event once if it blocks for %i ms', async (ms) => {
    expect(await runsOf(embedded, 1, `block ${ms}`)).toBe(1);
  });
});

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'a subscriber on Apache Kafka', () => {
  it('handles an event once if one of two instances blocks for 30 s', async () => {
    expect(await runsOf(apacheKafka, 2, 'block 30000')).toBe(1);
  });

  it('handles an event once if its only instance blocks for longer than its session', async () => {
    expect(await runsOf(withShortSessions, 1, 'block 14000')).toBe(1);
  });

  it('finishes an event that outlasts the session after each instance has lost it at most once', async () => {
    expect(await runsOf(withShortSessions, 2, 'block 14000')).toBeLessThanOrEqual(3);
  });

  it('handles an event once if the server restarts', async () => {
    expect(await runsOf(apacheKafka, 2, 'wait', restartServer)).toBe(1);
  });
});
