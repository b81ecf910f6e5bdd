// The values of the metadata quorum's control records.
import { message } from '../api.js';
import { array, int16, int32, int64, since, string, struct, uint16, uuid } from '../schema.js';

const voter = struct({
  voterId: int32,
  voterDirectoryId: since(1, uuid),
});

/** The record with which a quorum leader starts its epoch. */
export const LeaderChangeMessage = message({
  name: 'LeaderChangeMessage',
  versions: [0, 1],
  flexibleFrom: 0,
  type: struct({
    version: int16,
    leaderId: int32,
    voters: array(voter),
    grantingVoters: array(voter),
  }),
});

/** The first record of a snapshot of the metadata log. */
export const SnapshotHeaderRecord = message({
  name: 'SnapshotHeaderRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    version: int16,
    lastContainedLogTimestamp: int64,
  }),
});

/** The last record of a snapshot of the metadata log. */
export const SnapshotFooterRecord = message({
  name: 'SnapshotFooterRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    version: int16,
  }),
});

/** The version of the quorum protocol. */
export const KRaftVersionRecord = message({
  name: 'KRaftVersionRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    version: int16,
    kRaftVersion: int16,
  }),
});

/** The voters of the metadata quorum (KIP-853). */
export const VotersRecord = message({
  name: 'VotersRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    version: int16,
    voters: array(
      struct({
        voterId: int32,
        voterDirectoryId: uuid,
        endpoints: array(
          struct({
            name: string,
            host: string,
            port: uint16,
          }),
        ),
        kRaftVersionFeature: struct({
          minSupportedVersion: int16,
          maxSupportedVersion: int16,
        }),
      }),
    ),
  }),
});
