import type { Uuid } from '@trunkline/kernel';
import type { ReplicaMark } from '@trunkline/broker-log';
import type { OnlineDirectory } from './log-directory.js';

/** The data of one replica that was found in one directory. */
export interface FoundReplica {
  readonly at: OnlineDirectory;
  readonly mark: ReplicaMark;
}

/** What to do with each directory in which the replica was found. */
export interface ReplicaLocation {
  /**
   * The directories with a complete replica. If there are several, the logs decide which is newest. If there is none, a
   * new replica is created.
   */
  readonly complete: readonly OnlineDirectory[];
  /** The directory with an unfinished copy to resume. */
  readonly future: OnlineDirectory | undefined;
  /** Directories whose data is deleted: a replaced replica or an unwanted copy. */
  readonly obsolete: readonly OnlineDirectory[];
  /** Directories whose data is set aside: an incomplete copy whose source directory is gone. */
  readonly orphaned: readonly OnlineDirectory[];
  /** The replica may be in an offline directory, so nothing is created or changed. */
  readonly isUnavailable: boolean;
}

const NOTHING: ReplicaLocation = { complete: [], future: undefined, obsolete: [], orphaned: [], isUnavailable: false };

/**
 * Determines which directory holds a replica, after any crash during a move and any change of `log.dirs`.
 *
 * `assigned` is the directory last reported to the controller. It decides between two complete copies, one of which was
 * temporarily removed from `log.dirs`. `isOneOffline` means that an offline directory may hold more data.
 */
export function resolveReplicaLocation(
  found: readonly FoundReplica[],
  assigned: Uuid,
  isOneOffline: boolean,
): ReplicaLocation {
  const marked = (wanted: ReplicaMark): OnlineDirectory[] =>
    found.filter(({ mark }) => mark === wanted).map(({ at }) => at);
  const [complete, futures, replaced] = [marked('whole'), marked('future'), marked('replaced')];
  if (complete.length > 0) {
    const response = complete.filter(({ id }) => id === assigned);
    const [future, ...more] = replaced.length > 0 ? [] : futures;
    const obsolete = [...replaced, ...(replaced.length > 0 ? futures : more)];
    return { ...NOTHING, complete: response.length > 0 ? response : complete, future, obsolete };
  }
  // The copy is complete if its source is marked as replaced, or if it was reported to the controller.
  const successor = replaced.length > 0 ? futures[0] : futures.find(({ id }) => id === assigned);
  if (successor !== undefined) return { ...NOTHING, complete: [successor], obsolete: replaced };
  if (isOneOffline && found.length > 0) return { ...NOTHING, isUnavailable: true };
  return { ...NOTHING, complete: replaced, orphaned: futures };
}
