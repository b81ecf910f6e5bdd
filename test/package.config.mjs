import { base } from './jest.base.mjs';

// `npm run test:package`: the packed tarball and the git URL, installed into projects outside the checkout.
// Needs the npm registry, git and redis-server.
export default {
  ...base,
  maxWorkers: 2,
  testSequencer: '<rootDir>/test/conformance/longest-first.mjs',
  testTimeout: 900_000,
  globalSetup: '<rootDir>/test/package/pack.mjs',
  testMatch: ['<rootDir>/test/package/*.spec.ts'],
};
