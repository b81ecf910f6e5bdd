import { base } from './jest.base.mjs';

// For `npm run test:mutants`: specs over sources in which one mutant is planted.
const [[files, [, options]]] = Object.entries(base.transform);
export default {
  ...base,
  reporters: [],
  testTimeout: 30_000,
  testMatch: ['<rootDir>/libs/*/src/**/*.spec.ts'],
  transform: { [files]: ['<rootDir>/test/simulation/runner/transform.mjs', options] },
};
