import { ApiError, type Clock, type Logger, type NodeId, type Timer, asError } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { StartFault } from '../core/start-fault.js';

/** Longer than the first controller election takes. After this, the node logs what it is waiting for. */
export const FIRST_WARNING_MS = 5_000;
const WARNING_INTERVAL_MS = 15_000;

/** The advice in every message about a wait for the quorum. */
export const NEEDS_MAJORITY =
  'a majority of the voters (controller.quorum.voters) must be running and able to reach each other';

interface Dependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Absent until the node has a formatted directory. */
  readonly metadata?: MetadataManager;
}

/** Periodically logs what this node is waiting for and what it knows of the quorum, to help diagnose a stalled start. */
export function startWaitWarnings({ clock, logger, metadata }: Dependencies): Timer {
  const notify = (): void => {
    const { leaderId, epoch } = metadata?.role ?? { leaderId: -1, epoch: 0 };
    const leader = leaderId === -1 ? 'none' : `node ${leaderId}`;
    logger.warn(`no active controller yet; ${NEEDS_MAJORITY}; last known leader of epoch ${epoch}: ${leader}`);
    timer = clock.after(WARNING_INTERVAL_MS, notify);
  };
  let timer = clock.after(FIRST_WARNING_MS, notify);
  return { cancel: () => timer.cancel() };
}

export function joinTimeoutError(nodeId: NodeId, waitedMs: number, cause: unknown): StartFault {
  const why = cause instanceof ApiError ? cause.detail : asError(cause).message;
  return new StartFault(`broker ${nodeId} could not join within ${waitedMs} ms: ${why}; ${NEEDS_MAJORITY}`, { cause });
}
