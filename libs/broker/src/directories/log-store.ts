import type { Offset, Uuid } from '@trunkline/kernel';
import type { KnownWatermark, Log, LogConfig, LogIdentity } from '@trunkline/broker-log';

/** Opens each log once, and deletes it with its topic. The `LogManager` of `broker-log` implements it. */
export interface LogStore {
  /**
   * Opens or creates a log. A log that failed with a shortage or damage is reopened. `assigned` is its directory
   * according to the controller. Rejects with the reason if the log is unusable.
   */
  openLog(identity: LogIdentity, config: LogConfig, assigned: Uuid): Promise<Log>;
  deleteLog(identity: LogIdentity): Promise<void>;
  /** Moves a damaged log out of the way without deleting it. A store without this method repairs nothing. */
  setAsideDamaged?(identity: LogIdentity): Promise<void>;
  /** The high watermark that the previous run checkpointed. */
  knownWatermark(identity: LogIdentity): Offset | undefined;
  writeWatermarks(known: readonly KnownWatermark[]): Promise<void>;
}
