import { FLUSH_MS, type ShutdownDeadline } from '../../core/lifetime/shutdown-deadline.js';
import type { Shutdown } from '../lifecycle/shutdown.js';
import type { OutboxRouter } from './outbox-router.js';

const WATCH_MS = 250;
/** Near the deadline, an outbox that is busy for this long is closed. */
const STALL_MS = 1_000;

/** Call it before the other steps are added, because the calls that wait for the outbox still need the send path. */
export function addOutboxSteps(shutdown: Shutdown, deadline: ShutdownDeadline, outbox: OutboxRouter): void {
  const { attached } = outbox;
  let watching: Promise<void> | undefined;
  const { promise: closed, resolve: onClosed } = Promise.withResolvers<void>();
  const close = (): void => {
    attached.close();
    onClosed();
  };
  // In an outage, the relay's transaction would block the hook that closes the pool, and so the later phases.
  const closeIfStalled = async (): Promise<void> => {
    while (!(await deadline.poll(closed, WATCH_MS)))
      if (deadline.remainingMs <= FLUSH_MS && !(await deadline.poll(outbox.idle(), STALL_MS))) close();
  };
  const stopPolling = (): Promise<void> => {
    watching ??= closeIfStalled();
    return attached.stopPolling();
  };

  shutdown.add('handlersStopped', stopPolling);
  shutdown.add('flush', stopPolling);
  shutdown.add('flush', () => Promise.race([closed, outbox.idle()]).finally(deadline.addPending(() => true)));
  shutdown.add('close', close);
}
