// Records of the metadata log about the log itself.
// On disk: unsigned varints 1, key, version, then the body.
import { recordMessage } from '../api.js';
import { type Decoded, int8, nullable, string, struct, tagged } from '../schema.js';

/** Starts a metadata transaction, which may span batches. Its records apply only once it ends. */
export const BeginTransactionRecord = recordMessage({
  key: 23,
  name: 'BeginTransactionRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    name: tagged(0, nullable(string), null),
  }),
});

/** Commits the metadata transaction. */
export const EndTransactionRecord = recordMessage({
  key: 24,
  name: 'EndTransactionRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({}),
});

/** Aborts the metadata transaction. */
export const AbortTransactionRecord = recordMessage({
  key: 25,
  name: 'AbortTransactionRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    reason: tagged(0, nullable(string), null),
  }),
});

/** Has no effect except to advance the log. */
export const NoOpRecord = recordMessage({
  key: 20,
  name: 'NoOpRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({}),
});
export type NoOpRecord = Decoded<typeof NoOpRecord>;

/** The state of a migration from ZooKeeper. Only old logs contain it. */
export const ZkMigrationStateRecord = recordMessage({
  key: 21,
  name: 'ZkMigrationStateRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    zkMigrationState: int8,
  }),
});
