import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Bus, json, queue } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import type { Network } from '@trunkline/kernel';
import { NodeNetwork, nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';

const TRACKED = { tracked: true, result: json<string>() } as const;
const StoredReports = queue('stored-reports', json<string>(), TRACKED);
const LoggedReports = queue('logged-reports', json<string>(), { ...TRACKED, sharing: 'partitions' });
const RESULT_BYTES = 2_000;
const IDS = Array.from({ length: 300 }, (_, index) => `report-${index}`);
const resultOf = (id: string): string => id.padEnd(RESULT_BYTES, '.');

const traffic = { connections: 0, bytes: 0 };
const inner = new NodeNetwork();
const network: Network = {
  listen: (address, accept) => inner.listen(address, accept),
  async connect(address, timeoutMs) {
    const link = await inner.connect(address, timeoutMs);
    const open = link.open.bind(link);
    traffic.connections += 1;
    link.open = (events) => {
      const data = events.data.bind(events);
      events.data = (chunk) => ((traffic.bytes += chunk.byteLength), data(chunk));
      open(events);
    };
    return link;
  },
};

const ports = { clock: nodeClock, random: nodeRandom };
let broker: EmbeddedBroker;
const buses: Bus[] = [];
beforeAll(async () => void (broker = await EmbeddedBroker.start({ memory: true })));
afterAll(async () => {
  await Promise.all(buses.map((bus) => bus.close()));
  await broker.close();
});

async function startBus(service: string, engine = broker.engine()): Promise<Bus> {
  const bus = new Bus({ service, engine, announcements: false, ...ports });
  buses.push(bus);
  await bus.start();
  return bus;
}

/** A process whose traffic is counted. */
const startApi = (): Promise<Bus> => startBus('api', new KafkaEngine({ brokers: [broker.bootstrap] }, { network }));

describe.each([
  ['the job store', StoredReports],
  ['the log-based store', LoggedReports],
])('on %s', (_store, Reports) => {
  let api: Bus;
  beforeAll(async () => {
    await (await startBus('worker')).work(Reports, resultOf, { concurrency: 1 }).ready();
    api = await startApi();
    await Promise.all(IDS.map((id) => api.enqueue(Reports, id, { id })));
    await until('all jobs are done', async () => (await api.jobs(Reports).counts()).completed === IDS.length);
  });
  afterAll(() => api.close());

  const read = (id: string): Promise<string> => api.job(Reports, id).result();

  async function readOneByOne(ids: readonly string[]): Promise<string[]> {
    const results: string[] = [];
    for (const id of ids) results.push(await read(id));
    return results;
  }

  it.each([
    ['together', IDS, (ids: readonly string[]) => Promise.all(ids.map(read))],
    ['one by one', IDS.filter((_, index) => index % 10 === 0), readOneByOne],
  ])('reading results %s costs traffic in proportion to their size', async (_, ids, readAll) => {
    Object.assign(traffic, { connections: 0, bytes: 0 });
    expect(await readAll(ids)).toEqual(ids.map(resultOf));
    expect(traffic.bytes / (ids.length * RESULT_BYTES)).toBeLessThan(5);
    expect(traffic.connections).toBeLessThan(ids.length / 3); // A busy machine can cause a few reconnections.
  });
});

it('the first lookup of a process downloads one job of the job store, and not the backlog', async () => {
  const Backlog = queue('backlog', json<string>(), TRACKED);
  const sender = await startBus('sender');
  await Promise.all(Array.from({ length: 3_000 }, (_, index) => sender.enqueue(Backlog, '', { id: `job-${index}` })));
  const api = await startApi();
  traffic.bytes = 0;
  expect(await api.job(Backlog, 'job-2999').status()).toMatchObject({ state: 'waiting' });
  expect(traffic.bytes).toBeLessThan(10_000);
});
