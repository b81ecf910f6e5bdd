import type { Broker } from '@trunkline/broker';
import type { SimDisk } from '@trunkline/test-support';
import type { Simulator } from '../simulator.js';
import type { SimHost } from '../system/host.js';

/** Short intervals, so that a run reaches transaction timeouts, cleanings and KIP-848 session timeouts. */
export const TRANSACTIONS_CONFIG = {
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': '300',
  'log.cleaner.backoff.ms': '400',
  'group.consumer.min.session.timeout.ms': '1000',
  'group.consumer.session.timeout.ms': '3000',
  'group.consumer.min.heartbeat.interval.ms': '100',
  'group.consumer.heartbeat.interval.ms': '300',
};

/** One seed in this many runs transactions and compaction, which cost several times as much as the other workloads. */
const STRIDES = { system: 5, cluster: 10 };

export function hasTransactions(simulation: keyof typeof STRIDES, seed: number): boolean {
  return seed % STRIDES[simulation] === 1;
}

/** Takes turns through `variants` by seed number, so that a few seeds cover all of them. */
export function variantOf<T>({ seed }: Simulator, variants: readonly T[]): T {
  return variants[Math.floor(seed / STRIDES.cluster) % variants.length]!;
}

/** A machine that runs a broker. */
export interface BrokerMachine {
  readonly name: string;
  readonly disk: SimDisk;
  /** Undefined while it is not serving. */
  readonly broker: Broker | undefined;
  /** Called before each disk operation. */
  onDiskOperation: ((act: string, path: string) => void) | undefined;
}

export interface TopicShape {
  readonly name: string;
  readonly partitions: number;
}

/** A single broker or a cluster, as the workloads of this folder see it. */
export interface BrokerEnvironment {
  readonly sim: Simulator;
  readonly machines: readonly BrokerMachine[];
  /** Creates a client process whose name starts with `kind`. */
  host(kind: string): SimHost;
}

/** One group of client processes, with its checks. */
export interface Scenario {
  readonly topics: readonly (TopicShape & { readonly configs?: Readonly<Record<string, string>> })[];
  /** Starts the processes. The topics exist. */
  start(): void;
  /** Starts, replaces, blocks or crashes a process. */
  act(): void;
  /** Describes the unfinished work, and starts any process that is needed to finish it. */
  pendingWork(): string[];
  /** Checks the stored data against everything that the processes were told. */
  check(): void;
}

/** What the scenarios of a run share. */
export interface RunState {
  readonly violations: string[];
  /** Once set, processes start no new work and misbehave no more. */
  isRecovering: boolean;
  acknowledged: number;
}

export type ScenarioContext = BrokerEnvironment & { readonly state: RunState };

export const indexesOf = ({ partitions }: TopicShape): number[] => Array.from({ length: partitions }, (_, at) => at);
