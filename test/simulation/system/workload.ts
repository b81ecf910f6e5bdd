import type { SimNetwork } from '@trunkline/test-support';
import type { SimClient, SimNode } from '../broker/node.js';
import type { Simulator } from '../simulator.js';
import type { SimHost } from './host.js';

/** The environment in which workloads run. */
export interface SystemEnvironment {
  readonly sim: Simulator;
  readonly network: SimNetwork;
  readonly node: SimNode;
}

/** A set of related client processes, with the checks on what they observe. */
export interface Workload {
  readonly hosts: readonly SimHost[];
  readonly acknowledgedCount: number;
  readonly handledCount: number;
  /** How much longer than usual its recovery may take. Default: 0. */
  readonly recoveryDelayMs?: number;
  setUp(): Promise<void>;
  /** Starts an operation, or starts, stops or crashes a process. Does not wait for the result. */
  act(): void;
  /** Injects a fault that is specific to this workload. The broker stays up until the promise settles. */
  injectFault?(): Promise<void>;
  /** Polls the broker for the state that the checks need, such as committed offsets. */
  poll(): void;
  /** Called when faults have stopped. Starts any process that is needed to finish the work. */
  beginRecovery(): void;
  /** Describes the work that is still pending during recovery, and sends any request that is needed to finish it. */
  pendingWork(): string[];
  /** Checks the stored data against everything that the processes were told. */
  check(client: SimClient): Promise<void>;
  takeViolations(): string[];
  /** Kills every process. */
  end(): void;
}
