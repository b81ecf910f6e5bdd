import type { PurgeableState } from '@trunkline/job-store';
import { TrunklineError } from '../errors/error.js';
import type { StoredAdmin, EngineQueue } from '../port/job-store.js';

/** A store lacks `StoredAdmin`. Unlike a store's other `UNSUPPORTED` errors, it still owns the queue. */
export class MissingJobAdmin extends TrunklineError {
  constructor(detail: string) {
    super('UNSUPPORTED', detail);
  }
}

/** Throws `UNSUPPORTED`, naming `feature`, if the store has no `admin`. */
export function adminOf({ admin }: EngineQueue, queue: string, feature: string): StoredAdmin {
  if (admin !== undefined) return admin;
  throw missingFeature(queue, feature);
}

/** It needs `admin` only for the states that not every store can select. */
export async function purgeStates(
  stored: EngineQueue,
  queue: string,
  states: readonly PurgeableState[],
): Promise<number> {
  if (states.includes('waiting') && states.includes('retrying'))
    return await stored.purge({ includesDelayed: states.includes('delayed') });
  if (stored.admin?.purge === undefined) throw missingFeature(queue, 'purge by state');
  return await stored.admin.purge({ states });
}

function missingFeature(queue: string, feature: string): MissingJobAdmin {
  return new MissingJobAdmin(`${queue}: this engine's job store does not support ${feature}; upgrade the engine`);
}
