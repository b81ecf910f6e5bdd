import { describeEngine } from '@trunkline/test-support';
import { startThreeBrokers } from '../cluster-fixture.js';
import { TRUNKLINE_FEATURES } from '../kafka-features.js';

describeEngine('embedded, three brokers in memory', {
  features: { ...TRUNKLINE_FEATURES, durable: false },
  routesCalls: true,
  open: async () => {
    const cluster = await startThreeBrokers();
    return { engine: () => cluster.engine(), close: () => cluster.close() };
  },
});
