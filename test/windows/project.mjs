// The Jest project of `npm run test:windows`: the README's commands, the installed package, and the specs that touch
// files and processes.
import { base } from '../jest/base.mjs';

export const windows = {
  ...base,
  maxWorkers: 2,
  testTimeout: 600_000,
  testEnvironment: '<rootDir>/test/jest/quiet-environment.mjs',
  testMatch: [
    'test/{windows,architecture}/*',
    'test/examples/reference',
    'test/wire/broker-app.slow',
    'libs/platform/src/{disk,process,text-file}/*',
    'libs/platform/src/network/node-network',
    'libs/broker-log/src/*/{foreign-files,log-manager,idle-restart,partition-log,recovery}',
    'libs/broker/src/{broker,directories/failed-directory,health/health,node/cluster-data.slow}',
    'libs/claims/src/{claims,claimed-messages,retention,queue-cleanup}',
    'libs/console/src/nest/development-token',
    'libs/engine-embedded/src/{embedded,restart,directory-wait,memory-disk}',
    'apps/broker/src/{properties,settings,environment/kafka-variables}',
    'apps/cli/src/{asyncapi/asyncapi,command-config/target,console/console,contexts/contexts,records/produce.slow}',
  ].map((name) => `**/${name}.spec.ts`),
};
