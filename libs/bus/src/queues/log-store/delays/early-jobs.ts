import type { Blockers } from '../../../pipeline/consume/health/blockers.js';
import type { BusContext } from '../../../core/context.js';
import type { Delivery } from '../../../core/engine.js';
import { HEADER, headerNumber } from '../../../core/messages/headers.js';
import { positionOf } from '../../../core/messages/log-position.js';
import { errorMessage } from '../../../core/errors/thrown-value.js';
import type { Delays } from './delays.js';

/**
 * Moves a job that is not due yet from its queue to the delay log; see `Delays.send`. Returns undefined for any other
 * job.
 */
export function delayIfEarly(
  { clock, delays }: Pick<BusContext, 'clock'> & { readonly delays: Delays },
  delivery: Delivery,
  { blockers }: { readonly blockers: Blockers },
): Promise<void> | undefined {
  const { channel, key, value, headers } = delivery;
  if (!headers.has(HEADER.delayFor)) return undefined;
  const position = positionOf(delivery);
  const dueAtMs = headerNumber(headers, HEADER.notBefore) ?? 0;
  if (dueAtMs <= clock.nowMs()) {
    blockers.clear(position);
    return undefined;
  }
  return delays.send({ channel, value, headers, isCopy: true, ...(key !== null && { key }) }, dueAtMs).then(
    () => blockers.clear(position),
    (reason: unknown) => {
      blockers.set(
        position,
        `the job at ${position} cannot be moved to the delay log: ${errorMessage(reason)}`,
        delivery,
      );
      throw reason;
    },
  );
}
