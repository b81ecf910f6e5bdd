import { base } from '../jest.base.mjs';

// `npm run test:streams`: stream processors as real processes. One file runs at a time, because each starts several JVMs.
export default {
  ...base,
  maxWorkers: 1,
  testTimeout: 600_000,
  testMatch: ['<rootDir>/test/streams/*.spec.ts'],
};
