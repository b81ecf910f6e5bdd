import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { describeGuarantees } from '../guarantees/suite.mjs';

describeGuarantees('memory', () => {
  const store = new MemoryStore();
  return { createEngine: () => new MemoryEngine({ store }), close: () => {} };
});
