import { ApiError, asError, type Logger, type NodeId, type Offset } from '@trunkline/kernel';
import { DamagedLog, type Log, type LogConfig, logFaultOf, type LogIdentity } from '@trunkline/broker-log';
import { directoryIn, type PartitionImage } from '@trunkline/broker-metadata';
import type { LogStore } from '../directories/log-store.js';
import type { LostRecords } from './recovery/lost-records.js';

/** A replica that is assigned to this node and has no usable log. It has not fetched or led in the current leader epoch. */
export interface OfflineReplica {
  readonly offline: ApiError;
  /** The replica's progress, if this process has served it. */
  readonly served?: { readonly durableEnd: Offset; readonly highWatermark: Offset } | undefined;
}

/** A replica whose log is to be opened. */
export interface OpeningReplica {
  readonly identity: LogIdentity;
  readonly config: LogConfig;
  readonly state: PartitionImage;
  /** Whether `state` may be outdated, because the broker has not caught up with the metadata yet. */
  readonly isHeld: boolean;
  readonly previous: OfflineReplica | undefined;
}

interface OpenerOptions {
  readonly nodeId: NodeId;
  readonly logs: LogStore;
  readonly logger: Logger;
  readonly lostRecords?: Pick<LostRecords, 'check'> | undefined;
}

/**
 * Opens a replica's log. A damaged log is set aside and replaced by an empty one if the replica is dispensable; otherwise
 * it stays as it is. Rejects if the log cannot be used.
 */
export async function openReplicaLog(options: OpenerOptions, replica: OpeningReplica): Promise<Log> {
  const { nodeId, logs, logger } = options;
  const { identity, config, state, previous } = replica;
  const name = `${identity.topic}-${identity.partition}`;
  const mayLoseRecords = !replica.isHeld && isDispensable(state, nodeId);
  const open = (): Promise<Log> => logs.openLog(identity, config, directoryIn(state, nodeId));
  const replace = async (damage: unknown): Promise<Log> => {
    if (!mayLoseRecords || logs.setAsideDamaged === undefined) throw damage;
    const why = damage instanceof DamagedLog ? damage.damage : asError(damage).message;
    logger.warn(`${name} is being replicated again from node ${state.leader}: ${why}`);
    await logs.setAsideDamaged(identity);
    return open();
  };
  // Opening checks only the end of each segment, so it would not find the damage that a read has found.
  if (mayLoseRecords && logFaultOf(previous?.offline) === 'damage') return replace(previous?.offline.cause);
  let log: Log;
  try {
    log = await open();
  } catch (reason) {
    if (!(reason instanceof DamagedLog)) throw reason;
    return replace(reason);
  }
  if (previous?.served === undefined) {
    // The checkpoint is the previous run's, so it says nothing about a replica that is assigned after the start.
    if (replica.isHeld || state.replicas.length === 1) options.lostRecords?.check(identity, log, config);
    return log;
  }
  const { durableEnd } = previous.served;
  if (log.endOffset < durableEnd && !mayLoseRecords) {
    // The flush modes `os` and `interval` acknowledge before the sync. A restart tells the controller about such a loss.
    const loss = new Error(`offsets ${log.endOffset} to ${durableEnd - 1} were acknowledged and are lost`);
    log.fail?.(loss);
    throw loss;
  }
  logger.info(`the log of ${name} is open again`, { endOffset: log.endOffset });
  return log;
}

/** Whether a replica may start empty: another one leads, and no election relies on this one for committed records. */
export function isDispensable({ leader, isr, elr, lastKnownElr }: PartitionImage, id: NodeId): boolean {
  return leader >= 0 && leader !== id && ![...isr, ...elr, ...lastKnownElr].includes(id);
}

/** Describes a replica that `reason` has made unusable. */
export function offlineReplica(reason: unknown, served: OfflineReplica['served']): OfflineReplica {
  return { offline: new ApiError('KAFKA_STORAGE_ERROR', asError(reason).message, { cause: reason }), served };
}
