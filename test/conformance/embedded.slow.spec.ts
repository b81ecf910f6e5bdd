import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { describeEngine } from '@trunkline/test-support';
import { TRUNKLINE_FEATURES } from './kafka-features.js';

/** Some tests wait for the session of a crashed worker to expire. */
const SESSION_MS = 3_000;

describeEngine('embedded, on disk', {
  features: TRUNKLINE_FEATURES,
  routesCalls: true,
  open: async () => {
    const dataDir = await mkdtemp(join(tmpdir(), 'trunkline-embedded-'));
    const start = (): Promise<EmbeddedBroker> =>
      EmbeddedBroker.start({
        dataDir,
        set: { 'group.min.session.timeout.ms': `${SESSION_MS}` },
        client: { graceMs: SESSION_MS, defaultLeaseMs: SESSION_MS, heartbeatMs: 500 },
      });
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
