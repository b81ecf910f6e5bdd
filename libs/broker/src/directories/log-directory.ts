import { ApiError, systemCode, type Uuid } from '@trunkline/kernel';
import { logFaultOf, type LogManager } from '@trunkline/log';

/** A directory of `log.dirs` as the start found it. */
export interface FoundDirectory {
  readonly path: string;
  /** Its `directory.id`; undefined: its disk did not answer. */
  readonly id: Uuid | undefined;
}

/** A directory of `log.dirs`, and what it holds. */
export interface LogDirectory extends FoundDirectory {
  /** undefined: it was offline from the start. */
  readonly logs: LogManager | undefined;
  /** Why it is offline; undefined: it is online. */
  failure: Error | undefined;
}

/** One that is online. */
export interface OnlineDirectory extends LogDirectory {
  readonly id: Uuid;
  readonly logs: LogManager;
}

export function isOnline(directory: LogDirectory): directory is OnlineDirectory {
  return directory.failure === undefined && directory.logs !== undefined;
}

/** Whether a failure tells that the disk below a directory cannot be used, and not only one log in it (C70). */
export function isOfDisk(reason: unknown): boolean {
  const code = reason instanceof ApiError ? undefined : systemCode(reason);
  return code !== undefined && /^E[A-Z0-9]+$/.test(code) && code !== 'ELOCKED' && logFaultOf(reason) === undefined;
}

/** Whether a start continues without the directory. A full one counts too, because it has no logs yet that could reopen. */
export function isUnusableAtStart(reason: unknown): boolean {
  return isOfDisk(reason) || ['ENOSPC', 'EDQUOT'].includes(systemCode(reason) ?? '');
}
