import { kafka } from '@trunkline/engine-kafka';
import { describeEngine } from '@trunkline/test-support';
import { TRUNKLINE_FEATURES } from '../kafka-features.js';
import { startTrunkline } from './trunkline-process.js';

const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) - 40;

describeEngine('kafka, on a Trunkline broker', {
  features: TRUNKLINE_FEATURES,
  routesCalls: true,
  open: async () => {
    const server = await startTrunkline(PORT);
    return {
      engine: () => kafka({ brokers: [server.bootstrap] }),
      restart: async () => {
        await server.kill();
        await server.start();
      },
      close: () => server.close(),
    };
  },
});
