import { nodeRuntime } from '@trunkline/platform';
import { CALLS_STEPS_DEFAULT, simulateCalls } from './calls/simulation.js';
import { CLUSTER_STEPS_DEFAULT, simulateCluster } from './cluster/simulation.js';
import { JOBS_STEPS_DEFAULT, simulateJobs } from './job-store/simulation.js';
import { PARTITIONS_STEPS_DEFAULT, simulatePartitions } from './partitions/simulation.js';
import { RAFT_STEPS_DEFAULT, simulateRaft } from './raft/simulation.js';
import { BROKER_STEPS_DEFAULT, simulateBroker } from './broker/simulation.js';
import { SYSTEM_STEPS_DEFAULT, simulateSystem } from './system/simulation.js';

// A bus stores these in its announcements, and the size of a record affects what a crash leaves of it.
Object.defineProperties(nodeRuntime, { host: { value: 'simulated' }, pid: { value: 1 } });

/** The outcome of running one seed. */
export interface RunResult {
  /** The guarantees that were violated. Empty if the run passed. */
  readonly violations: readonly string[];
  /** A hash of all events. It is the same for the same seed, step count and code. */
  readonly hash: string;
  readonly events: number;
  readonly virtualMs: number;
  readonly acknowledged: number;
  /** How often each named fault took effect. */
  readonly injected?: Readonly<Record<string, number>>;
  /** Returns the most recent trace lines. */
  readonly lines: () => readonly string[];
}

export interface Simulation {
  /** The default number of steps. Each step performs an operation, injects a fault or advances time. */
  readonly steps: number;
  run(options: { readonly seed: number; readonly steps: number }): Promise<RunResult>;
}

/** All simulations, by the name that `npm run test:sim -- NAME` takes. */
export const SIMULATIONS = {
  broker: { steps: BROKER_STEPS_DEFAULT, run: simulateBroker },
  raft: { steps: RAFT_STEPS_DEFAULT, run: simulateRaft },
  partitions: { steps: PARTITIONS_STEPS_DEFAULT, run: simulatePartitions },
  cluster: { steps: CLUSTER_STEPS_DEFAULT, run: simulateCluster },
  system: { steps: SYSTEM_STEPS_DEFAULT, run: simulateSystem },
  jobs: { steps: JOBS_STEPS_DEFAULT, run: simulateJobs },
  calls: { steps: CALLS_STEPS_DEFAULT, run: simulateCalls },
} as const satisfies Readonly<Record<string, Simulation>>;

export type SimulationName = keyof typeof SIMULATIONS;
export const SIMULATION_NAMES = Object.keys(SIMULATIONS) as readonly SimulationName[];
