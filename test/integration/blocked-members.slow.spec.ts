import { setTimeout as yieldFor } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import type { BusEngine } from '@trunkline/bus';
import type { SubscriptionOptions } from '@trunkline/bus/engine';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { GroupHeartbeat, decodeRequestBody, decodeRequestHeader } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { HoldingNetwork } from './holding-network.js';

const CLIENT = { graceMs: 1_000, defaultLeaseMs: 1_000, heartbeatMs: 300, commitMs: 10 };
/** Longer than the session and its lease. */
const BLOCK_MS = 1_800;

let broker: EmbeddedBroker;
const engines: BusEngine[] = [];
beforeEach(async () => {
  broker = await EmbeddedBroker.start({ memory: true, client: CLIENT, set: { 'group.min.session.timeout.ms': '500' } });
});
afterEach(async () => {
  await Promise.all(engines.splice(0).map((engine) => engine.close()));
  await broker.close();
});

const overTcp = (network = new HoldingNetwork()) =>
  new KafkaEngine({ brokers: [broker.bootstrap], ...CLIENT }, { network });

async function stall(durationMs: number): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve)); // The broker's timers then run before it reads a heartbeat.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, durationMs);
}

async function block(): Promise<void> {
  await stall(BLOCK_MS);
  await yieldFor(400); // The member learns what has become of it before the handler returns.
}

/** Handles one event, and resolves once it is committed. */
async function handle(
  engine: BusEngine,
  handler: (isAborted: () => boolean) => Promise<void>,
  options: Partial<SubscriptionOptions> = {},
) {
  engines.push(engine);
  await engine.start();
  await engine.ensure([{ channel: 'orders', partitions: 1 }]);
  const seen = { runs: 0, aborts: 0, crashes: 0 };
  const mode = { kind: 'group', group: 'billing' } as const;
  const lost = () => void (seen.aborts += 1);
  await engine.subscribe(
    {
      channels: ['orders'],
      mode,
      order: 'key',
      concurrency: 1,
      from: 'earliest',
      countsCrashes: true,
      lost,
      ...options,
    },
    async ({ crashes = 0 }) => {
      const { aborts } = seen;
      seen.runs += 1;
      seen.crashes += crashes;
      if (seen.runs <= 2) await handler(() => seen.aborts > aborts);
    },
  );
  await engine.publish([{ channel: 'orders', value: new Uint8Array(1), headers: new Map() }]);
  await until('the event is committed', async () => (await engine.capabilities.lag('orders', 'billing')) === 0);
  return seen;
}

it('a member that blocks for less than leaseMs keeps its partition', async () => {
  expect(await handle(overTcp(), block, { leaseMs: 20_000 })).toEqual({ runs: 1, aborts: 0, crashes: 0 });
});

it("a member in the broker's process has no limit", async () => {
  expect(await handle(broker.engine(), block)).toEqual({ runs: 1, aborts: 0, crashes: 0 });
});

it('a success after leaseMs is committed if no other member has had the partition', async () => {
  expect(await handle(overTcp(), block)).toMatchObject({ runs: 1, crashes: 0 });
});

it.each([
  ['once', [BLOCK_MS]],
  ['and then briefly', [BLOCK_MS, 300]],
])(
  'a handler that blocks beyond leaseMs %s, and obeys its signal, gets enough time in its second run',
  async (_, stalls) => {
    let runs = 0;
    const seen = await handle(overTcp(), async (isAborted) => {
      for (const durationMs of stalls) await stall(durationMs);
      if ((runs += 1) === 1) await until('the first run is aborted', isAborted);
      else await yieldFor(400);
      if (isAborted()) throw new Error('aborted');
    });
    expect(seen).toMatchObject({ runs: 2, crashes: 0 });
  },
);

it('a run is aborted while the coordinator is silent, and its success still counts', async () => {
  const network = new HoldingNetwork();
  const seen = await handle(overTcp(network), async (isAborted) => {
    network.hold(GroupHeartbeat);
    await until('the run is aborted', isAborted);
    network.release(GroupHeartbeat);
  });
  expect(seen).toMatchObject({ runs: 1, crashes: 0 });
});

it('a responder gets no lease', async () => {
  const network = new HoldingNetwork();
  await handle(overTcp(network), async () => {}, { isRequests: true, order: 'none', countsCrashes: false });
  await until('a heartbeat is sent', () => network.requestedApiKeys.has(GroupHeartbeat.key));
  const heartbeats = network.requests
    .map((frame) => decodeRequestHeader(frame))
    .filter(({ api }) => api.key === GroupHeartbeat.key);
  const members = heartbeats.flatMap(({ body }) => decodeRequestBody(GroupHeartbeat, 0, body).members);
  expect(new Set(members.map(({ leaseMs }) => leaseMs))).toEqual(new Set([0]));
});
