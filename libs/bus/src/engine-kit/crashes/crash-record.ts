/** What a partition's owner stores with its position, so that the next owner knows which messages were running. */
export interface CrashRecord {
  /** The process that owns the partition. Absent after a graceful release. */
  readonly holder?: string;
  /** The offsets of started messages, as far as they were recorded. Without a holder, those of interrupted runs. */
  readonly begun: readonly number[];
  /** By offset, the number of processes that crashed while the message was in flight. */
  readonly crashes: ReadonlyMap<number, number>;
  /** After a graceful release: when an earlier owner crashed, if no message has been delivered since. */
  readonly crashedAtMs?: number;
}

export const NO_CRASH_RECORD: CrashRecord = { begun: [], crashes: new Map() };

/** An engine stores at least this many started offsets, and as many crash counts. */
export const MAX_RECORDED_OFFSETS = 64;

/**
 * Computes the crash counts for the new owner `processId`. A process that finds its own record did not crash; it only
 * lost its group membership for a while.
 */
export function countCrashes(
  record: CrashRecord,
  processId: string,
): { readonly wasGraceful: boolean; readonly crashes: Map<number, number> } {
  const crashes = new Map(record.crashes);
  const wasGraceful = record.holder === undefined || record.holder === processId;
  if (!wasGraceful) for (const offset of record.begun) crashes.set(offset, (crashes.get(offset) ?? 0) + 1);
  return { wasGraceful, crashes };
}
