/** Limits that every job store enforces. */
export const JOB_LIMITS = {
  priorityLevels: 16,
  /** One in this many leases goes to a priority below the highest one that has jobs. */
  lowerPriorityEvery: 8,
  /** A job that could start goes next in its key once other priorities of that key have overtaken it this often. */
  keyOvertakesMax: 32,
  idBytesMax: 1_024,
  kindBytesMax: 256,
  /** The jobs of one claim, and the tokens of one settlement or renewal. */
  batchSizeMax: 20_000,
  claimKindsMax: 256,
  progressLengthMax: 1_024,
  errorCodeLengthMax: 64,
  errorLengthMax: 500,
  stackLengthMax: 4_000,
  attemptsMax: 100,
  failedAttemptsMax: 10,
  /** The expired leases that an unfinished job remembers. */
  expiredLeasesMax: 8,
  /** The header `tl-job-history`. It fits the longest progress and errors, even if JSON escapes every character. */
  historyBytesMax: 65_536,
  pageSizeMax: 1_000,
  /** The keys and values that come with one page of a partition. */
  pageRecordBytes: 1_048_576,
  /** The discarded records whose offsets are remembered. */
  discardedMax: 50_000,
  tenantBytesMax: 256,
  tenantWeightMax: 1_000,
  /** The tenants that have settings. */
  tenantSettingsMax: 100_000,
  /** A tenant's rate may catch up on this much lateness. */
  tenantRateSlackMs: 50,
  /** Default limits of tenants that are set again cannot be removed for this long. */
  tenantDefaultsHoldMs: 10_000,
  /** If the clock steps back by this much, the waits for rates are computed again. */
  clockStepMs: 1_000,
  setBytesMax: 256,
  /** A set without unfinished members or seal is forgotten after this time, or when this many later ones are idle. */
  idleSetMs: 604_800_000,
  idleSetsMax: 100_000,
  checkpointBytesMax: 65_536,
  outputItemBytesMax: 262_144,
  /** The output of one job, over all its attempts. */
  outputItemsMax: 100_000,
  outputBytesMax: 268_435_456,
  /** No further output is added to a report once it has this size, or `pageSizeMax` items. */
  reportBytesMax: 1_048_576,
  /** A watched job stays readable for its watchers for this long after their last call, whatever the retention. */
  watchHoldMs: 30_000,
  watchHoldsMax: 100_000,
  /** A queue records its latest changes, for this long after they were last requested. */
  changesMax: 10_000,
  changesLingerMs: 60_000,
} as const;

/** One call of the machine takes at most this many steps of each kind, such as making a due job available. */
export const STEPS_MAX = 10_000;

/** A noncharacter, which sorts after all other text. */
export const INTERNAL_ID_PREFIX = '\u{10FFFF}';

export const DEFAULT_JOB_RETENTION = { keepFinishedMs: 86_400_000, keepFinishedCount: 10_000 } as const;
