import { availableParallelism } from 'node:os';
import { windows } from '../windows/project.mjs';
import { base } from './base.mjs';
import { SLOW_SPECS } from './slow-specs.mjs';

const UNIT = [
  '<rootDir>/libs/*/src/**/*.spec.ts',
  '<rootDir>/apps/*/src/**/*.spec.ts',
  '<rootDir>/test/architecture/**/*.spec.ts',
  '<rootDir>/test/wire/*.spec.ts',
  '<rootDir>/test/{conformance,integration}/*.spec.ts',
  '<rootDir>/test/simulation/*.spec.ts',
  '<rootDir>/test/examples/*.spec.ts',
  '<rootDir>/test/{fleet,released}/*.spec.mjs',
  '<rootDir>/test/soak/**/*.spec.ts',
  '<rootDir>/test/e2e/cluster/{checker,job-history,journal,proxy}.spec.ts',
  '<rootDir>/test/e2e/power-cut/journal.spec.ts',
];

/** `npm test -- PATH` also finds the slow specs. */
export const hasPath = process.env.TEST_PROJECT === 'unit' && /^[^-]/.test(process.argv[2] ?? '');

// The tests that need only Node. `npm run test:slow` runs the slow ones, and `npm test` the others.
const unit = {
  ...base,
  reporters: [...base.reporters, '<rootDir>/test/conformance/proof-reporter.mjs'],
  testEnvironment: '<rootDir>/test/jest/quiet-environment.mjs',
  // More workers than cores on a small machine: specs with real brokers mostly wait for timers and the disk.
  maxWorkers: Math.max(4, Math.floor(availableParallelism() / 2)),
  testSequencer: '<rootDir>/test/jest/longest-first.mjs',
  testTimeout: 30_000, // Long enough for a busy machine, while a hang is still detected.
  testMatch: hasPath ? UNIT : [...UNIT, ...SLOW_SPECS.map((pattern) => `!${pattern}`)],
};

// `npm run test:engines`: real servers and real clients. Five files run at a time, because they mostly wait for their
// servers. Tests that kill the nodes of a cluster are in the project `clusters`.
const engines = {
  ...base,
  reporters: [...base.reporters, '<rootDir>/test/conformance/proof-reporter.mjs'],
  maxWorkers: 5,
  modulePaths: ['<rootDir>/test/node_modules'], // Nest's RabbitMQ transport loads its client packages by name.
  testSequencer: '<rootDir>/test/jest/longest-first.mjs',
  testTimeout: 120_000,
  testPathIgnorePatterns: ['/three-nodes', '/cluster-nemesis'],
  testMatch: [
    '<rootDir>/test/{conformance,integration}/engines/*.spec.ts',
    '<rootDir>/test/{conformance,integration}/client/*.spec.ts',
    '<rootDir>/test/wire/clients/*.spec.ts',
    '<rootDir>/test/wire/differential/*.spec.ts',
  ],
};

// `npm run test:clusters`: three-node clusters of Apache Kafka and Trunkline, with kills, restarts and reassignments.
// The script runs Jest under isolate.sh, which the network faults need.
const clusters = {
  ...engines,
  reporters: base.reporters,
  maxWorkers: 1,
  testMatch: [
    '<rootDir>/test/upgrade/growth/*.spec.mjs',
    '<rootDir>/test/upgrade/rolling/default-minimum.spec.mjs',
    '<rootDir>/test/e2e/operations/*.spec.ts',
    '<rootDir>/test/{conformance,integration}/client/three-nodes*.spec.ts',
    '<rootDir>/test/conformance/engines/cluster-nemesis*.spec.ts',
    '<rootDir>/test/e2e/backup/under-load.spec.ts',
    '<rootDir>/test/e2e/cluster/{cluster,clients,disk-full,recovery,services}.spec.ts',
    '<rootDir>/test/e2e/cluster/network/*.spec.ts',
    '<rootDir>/test/e2e/power-cut/{power-cut,mixed-faults}.spec.ts',
  ],
  testPathIgnorePatterns: [],
};

// `npm run test:e2e`: runs the built apps as processes, and kills and restarts them.
const e2e = {
  ...base,
  maxWorkers: 1,
  testTimeout: 120_000,
  testMatch: ['<rootDir>/test/e2e/**/*.spec.ts'],
  testPathIgnorePatterns: [
    // `npm run test:clusters` and `npm test` run these four.
    '/test/e2e/backup/under-load',
    '/test/e2e/operations/',
    '/test/e2e/cluster/',
    '/test/e2e/power-cut/',
  ],
};

// `npm run test:console`: drives the console in Chromium. All specs share one demo and one browser.
const browser = {
  ...base,
  maxWorkers: 1, // The specs run in the process of the global set-up, which holds the browser.
  testTimeout: 90_000,
  globalSetup: '<rootDir>/test/console/setup.mjs',
  globalTeardown: '<rootDir>/test/console/teardown.mjs',
  testEnvironment: '<rootDir>/test/console/environment.mjs',
  testMatch: ['<rootDir>/test/console/*.spec.ts'],
};

// `npm run test:package`: the packed tarball and the git URL, installed into projects outside the checkout.
// Needs the npm registry, git, redis-server and PostgreSQL.
const installedPackage = {
  ...base,
  maxWorkers: 2,
  testSequencer: '<rootDir>/test/jest/longest-first.mjs',
  testTimeout: 900_000,
  globalSetup: '<rootDir>/test/package/pack.mjs',
  testMatch: ['<rootDir>/test/package/*.spec.ts', '<rootDir>/test/package/publish/*.spec.ts'],
};

// `npm run test:upgrade`: the released API, the released data formats, and released processes beside current ones.
// Needs redis-server, PostgreSQL and the git history; a test that lacks one of them is skipped with the reason.
const upgrade = {
  ...base,
  maxWorkers: 2,
  testTimeout: 180_000,
  testMatch: ['<rootDir>/test/upgrade/**/*.spec.mjs'],
  testPathIgnorePatterns: ['/test/upgrade/growth/', '/rolling/default-minimum'], // `npm run test:clusters` runs these.
};

// `npm run test:types`: compiles test/examples and test/types, which takes too long for `npm test`.
const types = { ...base, testMatch: ['<rootDir>/test/types/*.spec.ts'] };

// `npm run test:streams`: stream processors as real processes. One file runs at a time, because each starts several JVMs.
const streams = {
  ...base,
  maxWorkers: 1,
  testTimeout: 600_000,
  testMatch: ['<rootDir>/test/streams/*.spec.ts'],
};

// For `npm run test:mutants`: runs specs against sources with one injected bug.
const [[files, [, options]]] = Object.entries(base.transform);
const mutant = {
  ...base,
  reporters: [],
  testTimeout: 30_000,
  testMatch: [
    '<rootDir>/libs/*/src/**/*.spec.ts',
    '<rootDir>/test/{conformance,integration,simulation}/*.spec.ts',
    '<rootDir>/test/integration/engines/*.spec.ts',
    '<rootDir>/test/wire/calls*.spec.ts',
  ],
  transform: { [files]: ['<rootDir>/test/simulation/runner/transform.mjs', options] },
};

export const PROJECTS = {
  unit,
  slow: { ...unit, testMatch: SLOW_SPECS },
  engines,
  clusters,
  e2e,
  console: browser,
  package: installedPackage,
  windows,
  upgrade,
  types,
  streams,
  mutant,
};
