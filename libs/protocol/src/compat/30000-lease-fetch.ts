import { type RequestOf, type ResponseOf, api } from '../api.js';
import { array, bool, bytes, int16, int32, int64, nullable, records, string, struct, tagged, uuid } from '../schema.js';

/** The limits that clients and brokers share. */
export const LEASE_LIMITS = {
  /** The size of the state that a release stores with a record. */
  stateBytesMax: 1024,
  /** The records of one partition that one member may hold. */
  heldRecordsMax: 20_000,
  leaseMsMin: 100,
  leaseMsMax: 3_600_000,
} as const;

// Lists of offsets are `bytes` in the format of `packRanges`.

const requestPartition = struct({
  partition: int32,
  /** Rises with each attachment of this member to the partition. Requests of earlier attachments are fenced. */
  attachEpoch: int32,
  /** Not null to attach: the offsets that the member believes it holds. Its other leases are given back. */
  held: nullable(bytes),
  /** Asks for proof that this broker still leads. Acknowledgements and acquired records imply it. */
  renew: bool,
  accepted: bytes,
  /** Records that were not started. Nothing about them changes. */
  givenBack: bytes,
  /** A null state keeps the stored one. */
  released: array(struct({ offset: int64, delayMs: int64, state: nullable(bytes) })),
});

const request = struct({
  groupId: string,
  memberId: string,
  keyOrder: bool,
  /** Where a partition starts if the group has no position in it. */
  startAtEarliest: bool,
  leaseMs: int32,
  /** How long the leases of unordered records outlast the connection. The others last for `leaseMs`. */
  disconnectGraceMs: int32,
  /** The wait also ends when the next request arrives on the connection. */
  maxWaitMs: int32,
  maxBytes: int32,
  /** Detaches from the partitions after the acknowledgements, and gives back what the member still holds. */
  leave: bool,
  topics: array(
    struct({
      topicId: uuid,
      maxRecords: int32,
      /** The most records of one key. */
      maxRunLength: int32,
      /** Ends the wait when a record is available, even if `maxRecords` is 0. */
      watch: bool,
      partitions: array(requestPartition),
    }),
  ),
});

const responsePartition = struct({
  partition: int32,
  /** After an error the member attaches again, and repeats its acknowledgements. */
  errorCode: int16,
  errorMessage: nullable(string),
  /** The offsets of the request that the member does not hold. */
  notHeld: bytes,
  /** Whether more records could be acquired now. */
  hasMore: bool,
  /** The number of unfinished offsets. */
  backlog: int64,
  /** Uncompressed batches with exactly the acquired records, in offset order. */
  records,
  /** The acquired records that have a state or lost leases, in offset order. */
  details: array(struct({ offset: int64, lostCount: int32, state: nullable(bytes) })),
  /** The fencing token of the first record. It rises by one for each further record. 0 if there is none. */
  firstFencingToken: tagged(0, int64),
});

const response = struct({
  errorCode: int16,
  errorMessage: nullable(string),
  /** The partitions of a topic are in the order of the request. */
  topics: array(struct({ topicId: uuid, partitions: array(responsePartition) })),
});

/** LeaseFetch (30000): acknowledges, renews and acquires leases on the records of a share group. */
export const LeaseFetch = api({
  key: 30000,
  name: 'LeaseFetch',
  versions: [0, 0],
  flexibleFrom: 0,
  request,
  response,
});
export type LeaseFetchRequest = RequestOf<typeof LeaseFetch>;
export type LeaseFetchResponse = ResponseOf<typeof LeaseFetch>;
