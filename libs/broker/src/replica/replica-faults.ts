import type { LogFault, LogIdentity } from '@trunkline/broker-log';

/** A replica without a usable log. */
export interface OfflineReport {
  readonly identity: LogIdentity;
  readonly name: string;
  readonly reason: string;
  /** Undefined if the broker cannot recover it by itself. */
  readonly fault: LogFault | undefined;
}

/** A replica that has to be reopened or replaced. */
export interface ReplicaFault {
  readonly identity: LogIdentity;
  readonly fault: LogFault;
}
