import { systemCode } from '@trunkline/kernel';
import { SegmentDamage } from './batch-check.js';
import { DamagedLog } from './damaged-log.js';

/**
 * A failure of one log that says nothing against the others on its disk. `shortage`: there was no space, quota or file
 * descriptor, and the log can be reopened later. `damage`: its files are wrong, and it can be replaced from another replica.
 */
export type LogFault = 'shortage' | 'damage';

const SHORTAGE_CODES: ReadonlySet<string | undefined> = new Set(['ENOSPC', 'EDQUOT', 'EMFILE', 'ENFILE']);
const CAUSES_MAX = 8;

/** The fault behind an error or its causes; undefined for any other error, such as EIO. */
export function logFaultOf(error: unknown): LogFault | undefined {
  let cause = error;
  for (let depth = 0; depth < CAUSES_MAX && typeof cause === 'object' && cause !== null; depth++) {
    if (cause instanceof DamagedLog || cause instanceof SegmentDamage) return 'damage';
    if (SHORTAGE_CODES.has(systemCode(cause))) return 'shortage';
    cause = Reflect.get(cause, 'cause');
  }
  return undefined;
}
