import { FetchedRecord } from '../../consumer/fetched-record.js';

/** A record on which this member has a lease. No other member gets it until it is acknowledged or the lease is lost. */
export class LeasedRecord extends FetchedRecord {
  /** The leases since its latest release that ended by expiry or a closed connection, whether or not it had started. */
  lostCount = 0;
  /** Rises with every lease of the record's key. Undefined if the broker is too old to issue one. */
  fencingToken: number | undefined = undefined;
  /** What the latest release stored with the record. */
  state: Uint8Array | null = null;
}
