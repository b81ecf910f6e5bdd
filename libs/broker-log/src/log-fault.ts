import { systemCode } from '@trunkline/kernel';
import { SegmentDamage } from './segment/batch-check.js';
import { DamagedLog } from './damaged-log.js';

/**
 * A failure that affects one log and does not implicate the others on its disk. `shortage`: space, quota or file
 * descriptors ran out, and the log can be reopened later. `damage`: its files are corrupt, and it can be replaced from
 * another replica.
 */
export type LogFault = 'shortage' | 'damage';

const SHORTAGE_CODES: ReadonlySet<string | undefined> = new Set(['ENOSPC', 'EDQUOT', 'EMFILE', 'ENFILE']);
const CAUSES_MAX = 8;

/** Classifies an error by itself and its causes. Returns undefined for any other kind of error, such as EIO. */
export function logFaultOf(error: unknown): LogFault | undefined {
  let cause = error;
  for (let depth = 0; depth < CAUSES_MAX && typeof cause === 'object' && cause !== null; depth++) {
    if (cause instanceof DamagedLog || cause instanceof SegmentDamage) return 'damage';
    if (SHORTAGE_CODES.has(systemCode(cause))) return 'shortage';
    cause = Reflect.get(cause, 'cause');
  }
  return undefined;
}
