import { availableParallelism } from 'node:os';
import { base } from './jest.base.mjs';

// `npm test`: all tests that need only Node.
export default {
  ...base,
  reporters: [...base.reporters, '<rootDir>/test/conformance/proof-reporter.mjs'],
  testEnvironment: '<rootDir>/test/jest/quiet-environment.mjs',
  // More workers than cores on a small machine: specs with real brokers mostly wait for timers and the disk.
  maxWorkers: Math.max(4, Math.floor(availableParallelism() / 2)),
  testSequencer: '<rootDir>/test/conformance/longest-first.mjs',
  testTimeout: 30_000, // Long enough for a busy machine, while a hang is still detected.
  testMatch: [
    '<rootDir>/libs/*/src/**/*.spec.ts',
    '<rootDir>/apps/*/src/**/*.spec.ts',
    '<rootDir>/test/architecture/**/*.spec.ts',
    '<rootDir>/test/wire/*.spec.ts',
    '<rootDir>/test/conformance/*.spec.ts',
    '<rootDir>/test/simulation/*.spec.ts',
    '<rootDir>/test/examples/*.spec.ts',
    '<rootDir>/test/soak/**/*.spec.ts',
    '<rootDir>/test/e2e/cluster/{checker,job-history,journal,proxy}.spec.ts',
  ],
};
