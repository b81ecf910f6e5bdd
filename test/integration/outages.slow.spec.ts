import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { freePort } from '@trunkline/test-support';
import { describeOutages } from './outages.js';

describeOutages(async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'trunkline-outages-'));
  const options = { dataDir, listeners: `PLAINTEXT://127.0.0.1:${await freePort()}` };
  let broker = await EmbeddedBroker.start(options);
  return {
    address: broker.bootstrap,
    engine: () => kafka({ brokers: [broker.bootstrap], deliveryTimeoutMs: 2_500 }),
    kill: () => broker.close(),
    start: async () => void (broker = await EmbeddedBroker.start(options)),
    close: async () => {
      await broker.close();
      await rm(dataDir, { recursive: true, force: true });
    },
  };
});
