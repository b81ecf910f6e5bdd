/** The settings of one data directory. The comments give the corresponding broker settings. */
export interface LogManagerConfig {
  /** log.retention.check.interval.ms */
  readonly retentionCheckMs: number;
  /** log.flush.offset.checkpoint.interval.ms */
  readonly checkpointMs: number;
  /** The longest interval between checks of the volume's free space. */
  readonly spaceCheckMs: number;
  /**
   * trunkline.disk.reserve.bytes: below this much free space, produce requests are rejected, and below half of it
   * followers stop replicating. Internal topics are exempt. 0: no reserve.
   */
  readonly reserveBytes: number;
  /** trunkline.stray.retention.ms: how long a log that is missing from the metadata is kept. -1: forever. */
  readonly strayRetentionMs: number;
  /** The combined size limit of all tail caches. */
  readonly tailBudgetBytes: number;
  /** The size limit of one log's tail cache. */
  readonly tailBytesMax: number;
  /** The number of logs that are closed concurrently. */
  readonly closedAtOnce: number;
}

export const DEFAULT_LOG_MANAGER_CONFIG: LogManagerConfig = Object.freeze({
  retentionCheckMs: 300_000,
  checkpointMs: 60_000,
  spaceCheckMs: 5_000,
  reserveBytes: 64 * 1024 * 1024,
  strayRetentionMs: 7 * 24 * 3_600_000,
  tailBudgetBytes: 32 * 1024 * 1024,
  tailBytesMax: 8 * 1024 * 1024,
  closedAtOnce: 16,
});
