import type { BusEngine } from '../core/engine.js';
import { ENGINE_ROLES, engineFor } from '../core/engine-roles.js';
import { TrunklineError } from '../core/errors/error.js';
import type { ShutdownDeadline } from '../core/shutdown-deadline.js';

/** A server that does not respond within this time counts as unreachable. */
const PROBE_MS = 2_000;
/** A timer may fire this much before its time. */
const EARLY_MS = 10;

/**
 * Resolves with an error if a server of the engine is unreachable. The channel that it asks for does not exist, so no cache
 * can respond in the server's place. A denial is a response too.
 */
export async function probeServers(engine: BusEngine, service: string): Promise<TrunklineError | undefined> {
  try {
    const servers = new Set(ENGINE_ROLES.map((role) => engineFor(engine, role)));
    for (const { capabilities } of servers) await capabilities.hasChannel?.(`${service}.tl-probe`);
    return undefined;
  } catch (reason) {
    const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
    return error.code === 'ENGINE_REFUSED' ? undefined : error;
  }
}

/**
 * Resolves at the deadline with whether there is an outage, or with false once `closed` has resolved. Nest closes a bus or a
 * client only after its HTTP requests have ended, so in an outage their waits must be ended first.
 */
export async function isOutageAtDeadline(
  deadline: ShutdownDeadline,
  probe: () => Promise<Error | undefined>,
  closed: Promise<unknown>,
): Promise<boolean> {
  for (;;) {
    while (deadline.remainingMs > PROBE_MS)
      if (await deadline.poll(closed, Math.min(PROBE_MS, deadline.remainingMs - PROBE_MS))) return false;
    let isOutage = true;
    void probe().then((error) => (isOutage = error !== undefined));
    if (await deadline.poll(closed, PROBE_MS)) return false;
    if (deadline.remainingMs <= EARLY_MS) return isOutage;
  }
}
