import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { describeEngineWithJobStore } from '@trunkline/testing';
import { TRUNKLINE_FEATURES } from '../kafka-features.js';
import { startTrunkline } from './trunkline-process.js';

const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) - 43;
/** Some tests wait for a lease to expire. */
const CLIENT = { jobStore: true, sessionTimeoutMs: 3_000, heartbeatMs: 500 };

describeEngineWithJobStore('embedded, on disk', {
  features: TRUNKLINE_FEATURES,
  open: async () => {
    const dataDir = await mkdtemp(join(tmpdir(), 'trunkline-job-store-'));
    const set = { 'group.min.session.timeout.ms': `${CLIENT.sessionTimeoutMs}` };
    const start = () => EmbeddedBroker.start({ dataDir, set, client: CLIENT });
    let broker = await start();
    return {
      engine: () => broker.engine(),
      restart: async () => {
        await broker.close();
        broker = await start();
      },
      close: async () => {
        await broker.close();
        await rm(dataDir, { recursive: true, force: true });
      },
    };
  },
});

describeEngineWithJobStore('kafka, on a Trunkline broker', {
  features: TRUNKLINE_FEATURES,
  open: async () => {
    const server = await startTrunkline(PORT);
    return {
      engine: () => kafka({ brokers: [server.bootstrap], ...CLIENT }),
      restart: async () => {
        await server.kill();
        await server.start();
      },
      close: () => server.close(),
    };
  },
});
