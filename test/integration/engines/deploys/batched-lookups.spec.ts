import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { JobNetwork, openQueue } from '../job-store-fixture.js';

let cluster: EmbeddedCluster;
let engine: KafkaEngine;

beforeEach(async () => void (cluster = await EmbeddedCluster.start({ nodes: 3, memory: true })));
afterEach(async () => {
  await engine.close();
  await cluster.close();
});

it('reads the stages of dozens of queues with one request to each broker', async () => {
  const network = new JobNetwork();
  engine = new KafkaEngine({ brokers: cluster.bootstrap.split(',') }, { network });
  await engine.start();
  const names = Array.from({ length: 30 }, (_, index) => `queue-${index}`);
  await Promise.all(names.map((name) => openQueue(engine, name)));
  const stages = () => Promise.all(names.map((name) => engine.capabilities.jobs!.moves.stageOf(name)));
  await stages();
  network.requests.length = 0;
  await stages();
  expect(network.requests).toEqual(['JobExchange', 'JobExchange', 'JobExchange']);
});
