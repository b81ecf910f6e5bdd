import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, json, queue } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import type { Network } from '@trunkline/kernel';
import { NodeNetwork, nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/testing';

const Reports = queue('reports', json<string>(), { tracked: true, result: json<string>(), sharing: 'partitions' });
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

let broker: EmbeddedBroker;
let worker: Bus;
let api: Bus;
beforeAll(async () => {
  broker = await EmbeddedBroker.start({ memory: true });
  const ports = { clock: nodeClock, random: nodeRandom };
  worker = new Bus({ service: 'worker', engine: broker.engine(), ...ports });
  api = new Bus({ service: 'api', engine: new KafkaEngine({ brokers: [broker.bootstrap] }, { network }), ...ports });
  worker.work(Reports, resultOf, { concurrency: 1 });
  await Promise.all([worker.start(), api.start()]);
  await Promise.all(IDS.map((id) => api.enqueue(Reports, id, { id })));
  await until('all jobs are done', async () => (await api.jobs(Reports).counts()).completed === IDS.length);
});
afterAll(async () => {
  await Promise.all([worker.close(), api.close()]);
  await broker.close();
});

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
  expect(traffic.connections).toBeLessThan(3);
});
