import type { JobState } from './job-states.js';

export interface JobSetInfo {
  readonly name: string;
  /** A sealed set has `ended` once it has had no unfinished member. Later members still run and count. */
  readonly state: 'open' | 'sealed' | 'ended';
  /** Its later members are cancelled as they arrive. */
  readonly isCancelled: boolean;
  /**
   * Finished members count regardless of their retention. One stops counting as finished when it is retried, or when a
   * new member takes its id while it is retained. A member that is replaced by another member does not count.
   */
  readonly counts: Readonly<Record<JobState, number>>;
}
