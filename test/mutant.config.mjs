import { base } from './jest.base.mjs';

// For `npm run test:mutants`: runs specs against sources with one injected bug.
const [[files, [, options]]] = Object.entries(base.transform);
export default {
  ...base,
  reporters: [],
  testTimeout: 30_000,
  testMatch: ['<rootDir>/libs/*/src/**/*.spec.ts', '<rootDir>/test/conformance/*.spec.ts'],
  transform: { [files]: ['<rootDir>/test/simulation/runner/transform.mjs', options] },
};
