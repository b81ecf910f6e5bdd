import engines from './engines.config.mjs';
import { base } from './jest.base.mjs';

// `npm run test:clusters`: three-node clusters of Apache Kafka and Trunkline, with kills, restarts and reassignments.
// It takes several minutes, mostly for JVM starts, so CI runs only one of these files.
export default {
  ...engines,
  reporters: base.reporters,
  maxWorkers: 1,
  testMatch: [
    '<rootDir>/test/conformance/client/three-nodes*.spec.ts',
    '<rootDir>/test/conformance/engines/cluster-nemesis*.spec.ts',
    '<rootDir>/test/e2e/cluster/{cluster,clients,disk-full,services}.spec.ts',
  ],
  testPathIgnorePatterns: [],
};
