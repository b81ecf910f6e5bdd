import { StallDetector } from '@trunkline/bus/engine';
import type { Cluster } from '@trunkline/kafka-client';
import { alignedClock } from '@trunkline/kernel';

/** One user's reference to a detector that is shared. */
export interface SharedStallDetector {
  readonly detector: StallDetector;
  /** The last release stops the detector's timer. */
  release(): void;
}

interface Entry {
  readonly detector: StallDetector;
  readonly users: Set<SharedStallDetector>;
}

const entriesByCluster = new WeakMap<Cluster, Map<number, Entry>>();

/** A stall affects the whole process, so the members of a client that have the same timeout need only one timer. */
export function shareStallDetector(cluster: Cluster, timeoutMs: number): SharedStallDetector {
  const entries = entriesByCluster.getOrInsert(cluster, new Map());
  const entry = entries.getOrInsertComputed(timeoutMs, () => ({
    detector: new StallDetector(alignedClock(cluster.ports.clock), timeoutMs),
    users: new Set(),
  }));
  const user: SharedStallDetector = {
    detector: entry.detector,
    release: () => {
      if (!entry.users.delete(user) || entry.users.size > 0) return;
      entry.detector.close();
      entries.delete(timeoutMs);
    },
  };
  entry.users.add(user);
  return user;
}
