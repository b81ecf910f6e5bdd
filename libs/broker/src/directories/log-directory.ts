import { ApiError, systemCode, type Uuid } from '@trunkline/kernel';
import { logFaultOf, type LogManager } from '@trunkline/broker-log';

/** A directory of `log.dirs`, as found at startup. */
export interface FoundDirectory {
  readonly path: string;
  /** Its `directory.id`, or undefined if its disk is unusable. */
  readonly id: Uuid | undefined;
}

/** A directory of `log.dirs` and its logs. */
export interface LogDirectory extends FoundDirectory {
  /** Undefined if the directory was already offline at startup. */
  readonly logs: LogManager | undefined;
  /** The error that took the directory offline, if any. */
  failure: Error | undefined;
}

/** A directory that is online. */
export interface OnlineDirectory extends LogDirectory {
  readonly id: Uuid;
  readonly logs: LogManager;
}

export function isOnline(directory: LogDirectory): directory is OnlineDirectory {
  return directory.failure === undefined && directory.logs !== undefined;
}

/** Whether an error means that the directory's disk is unusable, rather than a single log on it. */
export function isDiskFailure(reason: unknown): boolean {
  const code = reason instanceof ApiError ? undefined : systemCode(reason);
  return code !== undefined && /^E[A-Z0-9]+$/.test(code) && code !== 'ELOCKED' && logFaultOf(reason) === undefined;
}

/** Whether a start continues without the directory. A full one counts too, because it has no logs yet that could reopen. */
export function isUnusableAtStart(reason: unknown): boolean {
  return isDiskFailure(reason) || ['ENOSPC', 'EDQUOT'].includes(systemCode(reason) ?? '');
}
