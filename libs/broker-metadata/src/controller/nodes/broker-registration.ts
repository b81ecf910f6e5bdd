import { ApiError, type NodeId, type Uuid } from '@trunkline/kernel';
import type { BrokerLiveness } from './broker-liveness.js';
import type { Brokers } from './brokers.js';
import { isReserved } from './directories.js';
import type { BrokerImage } from '../../image/image.js';
import type { Endpoint, FeatureRange } from '../../records.js';

/** The registration that a broker sends when it starts. */
export interface BrokerRegistration {
  readonly brokerId: NodeId;
  /** New at each start of the process. */
  readonly incarnationId: Uuid;
  readonly endPoints: readonly Endpoint[];
  /** The supported feature ranges. They must include the cluster's current levels. */
  readonly features: readonly FeatureRange[];
  readonly rack: string | null;
  /** Its directories; at least one. */
  readonly logDirs: readonly Uuid[];
  /**
   * The broker epoch of its last run, if its directories prove that the run shut down cleanly. If it is missing or -1n,
   * the broker is removed from the ISR and ELR of all its partitions. A broker without heartbeats stays their leader,
   * and gets new leader epochs if it passes -1n.
   */
  readonly previousBrokerEpoch?: bigint;
  /**
   * Whether the broker sends heartbeats, in which case it stays fenced until a heartbeat unfences it. Default: false,
   * for the only node of a cluster, which is never fenced.
   */
  readonly heartbeats?: boolean;
}

/** The maximum number of registered brokers. Fenced ones count until they are unregistered. */
export const BROKERS_MAX = 1000;

/** The active controller's broker sessions, and the current monotonic time. */
export interface LivenessContext {
  readonly liveness: BrokerLiveness;
  readonly nowMs: number;
}

/** Throws INVALID_REGISTRATION when the cluster is full. */
export function checkBrokerLimit({ brokerId }: BrokerRegistration, brokers: Brokers): void {
  if (brokers.get(brokerId) !== undefined || brokers.size < BROKERS_MAX) return;
  const message = `${brokers.size} brokers are registered, which is the maximum; unregister those that were removed permanently`;
  throw new ApiError('INVALID_REGISTRATION', `Broker ${brokerId}: ${message}`);
}

/** Throws INVALID_REGISTRATION if the log directories are invalid or belong to another broker. */
export function checkDirectories({ brokerId, logDirs }: BrokerRegistration, brokers: Brokers): void {
  const reject = (message: string): ApiError => new ApiError('INVALID_REGISTRATION', `Broker ${brokerId}: ${message}`);
  if (logDirs.length === 0) throw reject('it has no log directory');
  if (logDirs.some(isReserved)) throw reject('a log directory has a reserved id');
  if (new Set(logDirs).size < logDirs.length) throw reject('a log directory is listed more than once');
  for (const other of brokers) {
    const shared = other.id === brokerId ? undefined : logDirs.find((dir) => other.logDirs.includes(dir));
    if (shared === undefined) continue;
    throw reject(`its log directory ${shared} belongs to broker ${other.id}; was it copied from there?`);
  }
}

/** Throws UNSUPPORTED_VERSION if a node does not support one of the cluster's feature levels. */
export function checkFeatures(
  node: string,
  features: readonly FeatureRange[],
  levels: Iterable<readonly [string, number]>,
): void {
  for (const [name, level] of levels) {
    const range = features.find((feature) => feature.name === name);
    const [min, max] = [range?.minSupportedVersion ?? 0, range?.maxSupportedVersion ?? 0];
    if (level >= min && level <= max) continue;
    const message = `the cluster uses ${name} ${level}, but this version supports ${min} to ${max}`;
    throw new ApiError('UNSUPPORTED_VERSION', `${node} cannot join: ${message}`);
  }
}

/**
 * Throws DUPLICATE_BROKER_REGISTRATION while another process with the same id has a session. A disconnected process is
 * considered dead if the new one has the same directories, because two processes cannot lock them at once.
 */
export function checkNotDuplicate(
  { brokerId, incarnationId, logDirs }: BrokerRegistration,
  before: BrokerImage | undefined,
  context: LivenessContext | undefined,
): void {
  if (before === undefined || context === undefined || before.incarnationId === incarnationId) return;
  const { liveness, nowMs } = context;
  if (!liveness.hasSession(brokerId, nowMs)) return;
  if (liveness.isSuspect(brokerId) && logDirs.every((dir) => before.logDirs.includes(dir))) return;
  const message = `another process is registered as broker ${brokerId} and has an active session; if it was this broker's previous run`;
  throw new ApiError('DUPLICATE_BROKER_REGISTRATION', `${message}, wait until that session expires`);
}
