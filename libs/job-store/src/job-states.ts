// The index of a state in this list is its code in journals and on the wire.
/** Every {@link JobState}. */
export const JOB_STATES = ['delayed', 'waiting', 'running', 'retrying', 'completed', 'failed', 'cancelled'] as const;

/** A job is finished when it is `completed`, `failed` or `cancelled`. */
export type JobState = (typeof JOB_STATES)[number];

export const FINISHED_STATES: readonly string[] = ['completed', 'failed', 'cancelled'];

/** The states of the jobs that wait to run. */
export const PURGEABLE_STATES = ['delayed', 'waiting', 'retrying'] as const;

export type PurgeableState = (typeof PURGEABLE_STATES)[number];
