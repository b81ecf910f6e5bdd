import { channelFor } from '@trunkline/kernel';
import type { BusEngine } from '../../core/engine.js';
import { ENGINE_ROLES, engineFor } from '../../core/engine-roles.js';
import { TrunklineError } from '../../core/errors/error.js';
import { FLUSH_MS, type ShutdownDeadline } from '../../core/lifetime/shutdown-deadline.js';

const TICK_MS = 250;
/** This many ticks without a response are an outage. They are counted, so that a blocked event loop is not taken for one. */
const SILENT_TICKS = 6;
/** A caller may retry what was given up, and that must fail in time too. */
const SILENT_TICKS_AFTER_OUTAGE = 4;
/** An outage must be known by the time that the end of the hooks could extend the deadline. */
const PROBING_MS = FLUSH_MS + SILENT_TICKS * TICK_MS;
/** A caller may start a further wait after each one that was given up, so a lasting outage ends them at this interval. */
const REPEAT_MS = 5;
/** The watch ends this long after the deadline, and after the last call of `onOutage` that asked it to continue. */
const OVERDUE_MS = 5_000;

/**
 * Resolves with an error if a server of the engine is unreachable. The channel that it asks for does not exist, so no cache
 * can respond in the server's place. A denial is a response too.
 */
export async function probeServers(engine: BusEngine, service: string): Promise<TrunklineError | undefined> {
  try {
    const servers = new Set(ENGINE_ROLES.map((role) => engineFor(engine, role)));
    for (const { capabilities } of servers) await capabilities.hasChannel(channelFor(service, 'probe'));
    return undefined;
  } catch (reason) {
    const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
    return error.code === 'ENGINE_REFUSED' ? undefined : error;
  }
}

/**
 * Keeps the deadline ahead until `done` settles, while `isPending` holds and the servers respond. Sends and calls then
 * end by their own timeouts, and an outage still ends them within `FLUSH_MS`.
 */
export async function extendWhileResponding(
  deadline: ShutdownDeadline,
  done: Promise<unknown>,
  { engine, service }: { readonly engine: BusEngine; readonly service: string },
  isPending = (): boolean => true,
): Promise<void> {
  while (!(await deadline.poll(done, 0)) && deadline.remainingMs > 0) {
    const needsTime = deadline.remainingMs < FLUSH_MS && isPending();
    if (needsTime && (await probeServers(engine, service)) === undefined) deadline.extend(0);
    await deadline.poll(done, TICK_MS);
  }
}

/**
 * Calls `onOutage` repeatedly if there is an outage at the deadline, until that ends or `closed` resolves. Nest closes a bus
 * or a client only after its HTTP requests and hooks have ended, so their waits must be ended first. `probe` resolves with
 * undefined unless it finds a fault. `onOutage` returns whether the watch must continue. `isRepeat` marks its
 * calls between two ticks.
 */
export async function watchForOutage(
  deadline: ShutdownDeadline,
  closed: Promise<unknown>,
  probe: () => Promise<unknown>,
  onOutage: (isRepeat: boolean) => boolean,
): Promise<void> {
  let silentTicks = 0;
  /** The ticks that have called `onOutage` since the last response. A probe is sent between the first two. */
  let outageTicks = 0;
  let isProbing = false;
  let hasRespondedLate = false;
  let hadOutage = false;
  let endsAtRemainingMs = -OVERDUE_MS;
  const sendProbe = async (): Promise<void> => {
    isProbing = true;
    const error = await probe();
    isProbing = false;
    if (error !== undefined) return;
    silentTicks = outageTicks = 0;
    hasRespondedLate = !hadOutage && deadline.remainingMs <= 0;
  };
  const report = (isRepeat: boolean): void => {
    if (onOutage(isRepeat)) endsAtRemainingMs = deadline.remainingMs - OVERDUE_MS;
  };
  /** Resolves with whether `closed` has resolved. */
  const waitForTick = async (): Promise<boolean> => {
    for (let leftMs = TICK_MS; leftMs > 0; leftMs -= REPEAT_MS) {
      if (outageTicks < 2 || deadline.remainingMs > 0) return await deadline.poll(closed, leftMs);
      report(true);
      if (await deadline.poll(closed, REPEAT_MS)) return true;
    }
    return false;
  };
  while (!hasRespondedLate && deadline.remainingMs > endsAtRemainingMs) {
    if (deadline.remainingMs > PROBING_MS) silentTicks = outageTicks = 0;
    else if (!isProbing) void sendProbe();
    if (await waitForTick()) return;
    silentTicks += 1;
    if (silentTicks < (hadOutage ? SILENT_TICKS_AFTER_OUTAGE : SILENT_TICKS)) continue;
    deadline.markOutage();
    if (deadline.remainingMs > 0) continue;
    hadOutage = true;
    outageTicks += 1;
    report(false);
  }
}
