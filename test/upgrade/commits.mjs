// This file has no imports, so that the runner of parts can load it before `npm ci`.

/** The commit of 0.11.0, whose documented programs must keep working. */
export const LAST_RELEASE = '71aa0f793';

/** The libraries that 0.9.0 and earlier commits name differently, by their names there. Such commits wrote fixtures. */
export const RENAMED_LIBS = {
  coordinator: 'broker-coordinator',
  log: 'broker-log',
  metadata: 'broker-metadata',
  raft: 'broker-raft',
  client: 'kafka-client',
  protocol: 'kafka-protocol',
  records: 'kafka-records',
  jobs: 'job-store',
  calls: 'call-router',
  testing: 'test-support',
  entries: 'entry-points',
};
