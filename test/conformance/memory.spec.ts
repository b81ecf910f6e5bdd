import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { describeEngine, describeLogBasedQueues } from '@trunkline/test-support';
import { startVirtualTime } from './virtual-time.js';

const features = {
  durable: false,
  orderedByKey: true,
  multiProcess: false,
  replay: true,
  partitionedBroadcast: true,
  nativeDelay: false,
  dedupes: true,
  transactions: false,
  globalRates: true,
  globalConcurrency: true,
};

describeEngine('memory', {
  features,
  hasJobStore: true,
  routesCalls: true,
  open: async () => {
    const close = startVirtualTime();
    const store = new MemoryStore();
    return {
      engine: () => new MemoryEngine({ store }),
      engineWithoutJobStore: () => new MemoryEngine({ store, jobStore: false }),
      close,
    };
  },
});

describeLogBasedQueues('memory', {
  features,
  open: async () => {
    const close = startVirtualTime();
    const store = new MemoryStore();
    return { engine: () => new MemoryEngine({ store, jobStore: false }), close };
  },
});
