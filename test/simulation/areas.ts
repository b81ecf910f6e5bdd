import { CLUSTER_STEPS_DEFAULT, simulateCluster } from './cluster/cluster.js';
import { PARTITIONS_STEPS_DEFAULT, simulatePartitions } from './partitions/simulation.js';
import { RAFT_STEPS_DEFAULT, simulateRaft } from './raft/simulation.js';
import { STEPS_DEFAULT, simulate } from './simulation.js';
import { SYSTEM_STEPS_DEFAULT, simulateSystem } from './system/system.js';

/** A run from one seed, as far as those who play seeds must know it. */
export interface Played {
  /** What was promised and did not hold; empty when all is well. */
  readonly faults: readonly string[];
  /** Of all events: the same for the same seed, steps and program. */
  readonly hash: string;
  readonly events: number;
  readonly virtualMs: number;
  readonly acknowledged: number;
  /** How often each named fault took effect. */
  readonly injected?: Readonly<Record<string, number>>;
  /** The last events, as text. */
  readonly lines: () => readonly string[];
}

export interface Area {
  /** Decisions of the workload and of the faults, when nothing else is said. */
  readonly steps: number;
  play(options: { readonly seed: number; readonly steps: number }): Promise<Played>;
}

/** Everything that is played from seeds, by the name that `npm run test:sim -- NAME` takes. */
export const AREAS = {
  broker: { steps: STEPS_DEFAULT, play: simulate },
  raft: { steps: RAFT_STEPS_DEFAULT, play: simulateRaft },
  partitions: { steps: PARTITIONS_STEPS_DEFAULT, play: simulatePartitions },
  cluster: { steps: CLUSTER_STEPS_DEFAULT, play: simulateCluster },
  system: { steps: SYSTEM_STEPS_DEFAULT, play: simulateSystem },
} as const satisfies Readonly<Record<string, Area>>;

export type AreaName = keyof typeof AREAS;
export const AREA_NAMES = Object.keys(AREAS) as readonly AreaName[];
