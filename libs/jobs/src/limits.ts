/** Limits that every job store enforces. */
export const JOB_LIMITS = {
  priorityLevels: 16,
  /** One in this many leases goes to a priority below the highest one that has jobs. */
  lowerPriorityEvery: 8,
  idBytesMax: 1_024,
  kindBytesMax: 256,
  /** The jobs of one claim, and the tokens of one settlement or renewal. */
  batchSizeMax: 20_000,
  claimKindsMax: 256,
  progressLengthMax: 1_024,
  errorCodeLengthMax: 64,
  errorLengthMax: 500,
  failedAttemptsMax: 10,
  /** The header `tl-job-history`. It fits the longest progress and errors, even if JSON escapes every character. */
  historyBytesMax: 65_536,
  pageSizeMax: 1_000,
} as const;

export const DEFAULT_JOB_RETENTION = { keepFinishedMs: 86_400_000, keepFinishedCount: 10_000 } as const;
