/**
 * These need only Node, but wait or compute for more than a few seconds each, or import a package of test/package.json.
 * `npm run test:slow` runs them.
 */
export const SLOW_SPECS = [
  'apps/cli/src/{cluster/cluster,dev/dev,plan/plan}',
  'apps/email/src/{mail/attachments,mail/newsletters,mail/smtp-failures,traces}',
  'apps/query/src/http/{incomplete-results,page}',
  'libs/**/*{.,-}model',
  'libs/broker/src/directories/{crashed-move,log-directories,lost-metadata}',
  'libs/broker/src/jobs/{durable-state,queue-retention,replicated-queue}',
  'libs/broker/src/node/{cluster,cut-off-coordinator,full-disk,throttled-replicas}',
  'libs/broker/src/quorum/{duplicate-node,quorum-cluster,quorum-topologies,stale-disk}',
  'libs/broker/src/replica/{compacted-replicas,deferred-replicas,replication}',
  'libs/broker/src/replica/recovery/{repair,shortage}',
  'libs/broker/src/resource-limits',
  'libs/broker/src/transactions/transactions',
  'libs/bus/src/**/{group-redrives,rate-backlog}',
  'libs/client/src/hostile/{hostile-fuzz,hostile-groups}',
  'libs/console/src/{operations-routes,overview/overview}',
  'libs/engine-embedded/src/{cluster/embedded-cluster,defaults}',
  'libs/nest/src/traces/bus-tracer',
  'libs/protocol/src/codec/{fuzz,hot}',
  'libs/schema-registry/src/schema-registry',
  'test/examples/teams',
  'test/conformance/embedded',
  'test/integration/!(nest-embedded)',
  'test/simulation/{calls-cut,client-cut,client-cut-recovery,corpus,elections-after-crashes,idle-process}',
  'test/simulation/{silent-faults,transactions-after-power-failure}',
  'test/wire/{authentication,authorization,broker-app,calls,calls-cluster,calls-security,groups-transactions,hang-groups}',
  'test/wire/{job-exchange,job-exchange-features,push,push-idle,queue-moves,security-guards,server-fuzz,share-groups}',
].map((name) => `**/${name}.spec.ts`);
