import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { describeEngine, describeLogBasedQueues } from '@trunkline/testing';

const features = {
  durable: false,
  orderedByKey: true,
  multiProcess: false,
  replay: true,
  partitionedBroadcast: true,
  nativeDelay: false,
  dedupes: true,
  transactions: false,
  countsMembers: true,
  globalRates: true,
  globalConcurrency: true,
  leases: true,
};

describeEngine('memory', {
  features,
  hasJobStore: true,
  routesCalls: true,
  open: async () => {
    const store = new MemoryStore();
    return {
      engine: () => new MemoryEngine({ store }),
      engineWithoutJobStore: () => new MemoryEngine({ store, jobStore: false }),
      close: async () => {},
    };
  },
});

describeLogBasedQueues('memory', {
  features,
  open: async () => {
    const store = new MemoryStore();
    return { engine: () => new MemoryEngine({ store, jobStore: false }), close: async () => {} };
  },
});
