// The records of lease journals in __share_group_state. No new entry is written, but snapshots repeat the stored ones.
import { message, recordMessage } from '../api.js';
import { array, bytes, int32, int64, nullable, string, struct, uuid } from '../schema.js';

/** The key of an entry in a share partition's lease journal. */
export const LeaseJournalKey = recordMessage({
  key: 30000,
  name: 'LeaseJournalKey',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({ groupId: string, topicId: uuid, partition: int32 }),
});

/** An entry, with what the share coordinator needs to know about it. */
export const LeaseJournalValue = recordMessage({
  key: 30000,
  name: 'LeaseJournalValue',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    stateEpoch: int32,
    leaderEpoch: int32,
    sequence: int64,
    /** The sequence at which the writer opened the journal. */
    writer: int64,
    /** Entries before this sequence are obsolete. */
    keepFrom: int64,
    startOffset: int64,
    finishedCount: int64,
    /** A {@link LeaseJournalEntry} after its int16 version, or empty. */
    entry: bytes,
  }),
});

/** Sets the state of some offsets. Lists of offsets are in the format of `packRanges`. */
export const LeaseJournalEntry = message({
  name: 'LeaseJournalEntry',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    finished: bytes,
    details: array(struct({ offset: int64, dueMs: int64, lostCount: int32, state: nullable(bytes) })),
    /** An empty member id ends the leases. */
    leases: array(struct({ memberId: string, clientHost: string, leaseMs: int32, attachEpoch: int32, offsets: bytes })),
  }),
});
