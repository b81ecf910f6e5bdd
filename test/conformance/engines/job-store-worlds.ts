import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import type { EngineUnderTest } from '@trunkline/test-support';
import { TRUNKLINE_FEATURES } from '../kafka-features.js';
import { startTrunkline } from './trunkline-process.js';

const BASE_PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100);
/** Some tests wait for a lease to expire. */
const SESSION_MS = 3_000;

export const EMBEDDED_JOB_STORE: EngineUnderTest = {
  features: TRUNKLINE_FEATURES,
  open: async () => {
    const dataDir = await mkdtemp(join(tmpdir(), 'trunkline-job-store-'));
    const set = { 'group.min.session.timeout.ms': `${SESSION_MS}` };
    const client = { graceMs: SESSION_MS, defaultLeaseMs: SESSION_MS, heartbeatMs: 500 };
    const start = () => EmbeddedBroker.start({ dataDir, set, client });
    let broker = await start();
    return {
      engine: () => broker.engine(),
      engineWithoutJobStore: () => kafka({ brokers: [broker.bootstrap], jobStore: false }),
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
};

/** A broker process with default settings, which a restart kills. */
export const brokerJobStore = (portOffset: number): EngineUnderTest => ({
  features: TRUNKLINE_FEATURES,
  open: async () => {
    const server = await startTrunkline(BASE_PORT + portOffset);
    return {
      engine: () => kafka({ brokers: [server.bootstrap] }),
      engineWithoutJobStore: () => kafka({ brokers: [server.bootstrap], jobStore: false }),
      restart: async () => {
        await server.kill();
        await server.start();
      },
      close: () => server.close(),
    };
  },
});
