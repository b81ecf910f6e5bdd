import type { Uuid } from '@trunkline/kernel';
import type { ReplicaMark } from '@trunkline/log';
import type { OnlineDirectory } from './log-directory.js';

/** The data of one replica that was found in one directory. */
export interface FoundReplica {
  readonly at: OnlineDirectory;
  readonly mark: ReplicaMark;
}

/** What to do with each directory in which the replica was found. */
export interface Settlement {
  /**
   * The directories with a complete replica. If there are several, the logs decide which is newest. If there is none, a
   * new replica is created.
   */
  readonly whole: readonly OnlineDirectory[];
  /** The directory with an unfinished copy to resume. */
  readonly future: OnlineDirectory | undefined;
  /** Directories whose data is deleted: a replaced replica or an unwanted copy. */
  readonly over: readonly OnlineDirectory[];
  /** Directories whose data is set aside: an incomplete copy whose source directory is gone. */
  readonly rest: readonly OnlineDirectory[];
  /** The replica may be in an offline directory, so nothing is created or changed. */
  readonly isAway: boolean;
}

const NOTHING: Settlement = { whole: [], future: undefined, over: [], rest: [], isAway: false };

/**
 * Determines which directory holds a replica, after any crash during a move and any change of `log.dirs`.
 *
 * `assigned` is the directory last reported to the controller. It decides between two complete copies, one of which was
 * temporarily removed from `log.dirs`. `isOneOffline` means that an offline directory may hold more data.
 */
export function settleReplica(found: readonly FoundReplica[], assigned: Uuid, isOneOffline: boolean): Settlement {
  const marked = (wanted: ReplicaMark): OnlineDirectory[] =>
    found.filter(({ mark }) => mark === wanted).map(({ at }) => at);
  const [whole, futures, replaced] = [marked('whole'), marked('future'), marked('replaced')];
  if (whole.length > 0) {
    const told = whole.filter(({ id }) => id === assigned);
    const [future, ...more] = replaced.length > 0 ? [] : futures;
    const over = [...replaced, ...(replaced.length > 0 ? futures : more)];
    return { ...NOTHING, whole: told.length > 0 ? told : whole, future, over };
  }
  // The copy is complete if its source is marked as replaced, or if it was reported to the controller.
  const successor = replaced.length > 0 ? futures[0] : futures.find(({ id }) => id === assigned);
  if (successor !== undefined) return { ...NOTHING, whole: [successor], over: replaced };
  if (isOneOffline && found.length > 0) return { ...NOTHING, isAway: true };
  return { ...NOTHING, whole: replaced, rest: futures };
}
