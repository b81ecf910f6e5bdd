// Shared by every Jest project: native ESM, TypeScript through swc, and libs resolved to their sources.
import { fileURLToPath } from 'node:url';

const rootDir = fileURLToPath(new URL('../..', import.meta.url));

export const base = {
  rootDir,
  roots: ['<rootDir>/libs', '<rootDir>/apps', '<rootDir>/test'],
  reporters: ['default', '<rootDir>/test/jest/summary-reporter.mjs'],
  globalSetup: '<rootDir>/test/jest/global-setup.mjs',
  testEnvironment: '<rootDir>/test/jest/environment.mjs',
  testEnvironmentOptions: { customExportConditions: ['trunkline-source', 'node', 'node-addons'] },
  // A stopped cluster's last timers take up to 2 s to expire. After Jest's default of 500 ms it would report a leak.
  workerGracefulExitTimeout: 10_000,
  extensionsToTreatAsEsm: ['.ts'],
  resolver: '<rootDir>/test/jest/resolver.cjs',
  runtime: '<rootDir>/test/jest/runtime.mjs',
  modulePathIgnorePatterns: ['<rootDir>/.*/dist/'],
  transformIgnorePatterns: ['/node_modules/(?!@trunkline/)'],
  transform: {
    '^.+\\.ts$': [
      '<rootDir>/test/jest/transform.mjs',
      {
        jsc: {
          target: 'es2022',
          parser: { syntax: 'typescript', decorators: true },
          transform: { legacyDecorator: true, decoratorMetadata: true },
        },
        module: { type: 'es6' },
        sourceMaps: 'inline',
      },
    ],
  },
};
